//! Sockets, DNS, poll and epoll.

use std::ffi::{c_char, c_int, c_void};
use std::net::{Ipv4Addr, SocketAddrV4};

use libc::{
    AF_INET, EAFNOSUPPORT, EAGAIN, EINPROGRESS, ENOTCONN, IPPROTO_TCP, MSG_DONTWAIT, POLLIN,
    POLLOUT, SOCK_NONBLOCK, SOL_SOCKET, addrinfo, sockaddr, sockaddr_in, socklen_t,
};

use super::{bytes, bytes_mut, deadline, is_ours, items, items_mut, nanos, replace, text};
use crate::kernel::descriptors::{self, Fd, Kind, ObjectId, when_ready};
use crate::kernel::host::crash_point;
use crate::kernel::network::wait_for_dns;
use crate::kernel::scheduler::step;
use crate::kernel::{MICROSECOND, MILLISECOND, Nanos, SECOND, Sys, with};

replace! {
    fn socket(domain: c_int, kind: c_int, protocol: c_int) -> c_int => {
        if domain != AF_INET {
            return Err(EAFNOSUPPORT);
        }
        with(|kernel| {
            let id = kernel.add_socket(kernel.current_host(), kind & SOCK_NONBLOCK != 0);
            Ok(kernel.add_descriptor(id))
        })
    };
    fn socketpair(domain: c_int, kind: c_int, protocol: c_int, out: *mut [Fd; 2]) -> c_int => with(|kernel| {
        let ids = [(); 2].map(|()| kernel.add_socket(kernel.current_host(), kind & SOCK_NONBLOCK != 0));
        kernel.pair_sockets(ids[0], ids[1]);
        *out = ids.map(|id| kernel.add_descriptor(id));
        Ok(0)
    });
    fn bind(fd: Fd, address: *const sockaddr_in, length: socklen_t) -> c_int => {
        let id = object_of(fd)?;
        with(|kernel| kernel.bind(id, from_c(&*address))).map(|()| 0)
    };
    fn listen(fd: Fd, backlog: c_int) -> c_int => {
        let id = object_of(fd)?;
        with(|kernel| kernel.listen(id));
        Ok(0)
    };
    fn accept4(fd: Fd, out: *mut sockaddr_in, length: *mut socklen_t, flags: c_int) -> c_int => {
        step();
        let listener = object_of(fd)?;
        let id = when_ready(listener, POLLIN, None, |kernel| kernel.accept(listener))?;
        with(|kernel| {
            kernel.descriptors.objects[id].is_nonblocking = flags & SOCK_NONBLOCK != 0;
            put_address(kernel.socket(id).remote.unwrap(), out, length);
            Ok(kernel.add_descriptor(id))
        })
    };
    fn connect(fd: Fd, address: *const sockaddr_in, length: socklen_t) -> c_int => {
        step();
        let id = object_of(fd)?;
        with(|kernel| kernel.begin_connect(id, from_c(&*address)));
        match when_ready(id, POLLOUT, None, |kernel| kernel.finish_connect(id)) {
            Err(EAGAIN) => Err(EINPROGRESS),
            result => result.map(|()| 0),
        }
    };
    fn shutdown(fd: Fd, how: c_int) -> c_int => {
        let id = object_of(fd)?;
        with(|kernel| kernel.shutdown(id, how != libc::SHUT_WR, how != libc::SHUT_RD)).map(|()| 0)
    };
    fn getsockname(fd: Fd, out: *mut sockaddr_in, length: *mut socklen_t) -> c_int => with(|kernel| {
        put_address(kernel.socket(kernel.object_of(fd)?).local, out, length);
        Ok(0)
    });
    fn getpeername(fd: Fd, out: *mut sockaddr_in, length: *mut socklen_t) -> c_int => with(|kernel| {
        let socket = kernel.socket(kernel.object_of(fd)?);
        put_address(socket.remote.filter(|_| socket.is_connected()).ok_or(ENOTCONN)?, out, length);
        Ok(0)
    });
    fn setsockopt(fd: Fd, level: c_int, name: c_int, value: *const c_void, length: socklen_t) -> c_int => with(|kernel| {
        let id = kernel.object_of(fd)?;
        let options = &mut kernel.socket_mut(id).options;
        let unless_0 = |time: Nanos| Some(time).filter(|time| *time > 0);
        let timeout = || {
            let time: libc::timeval = *value.cast();
            let seconds = (time.tv_sec as Nanos).saturating_mul(SECOND);
            unless_0(seconds.saturating_add(time.tv_usec as Nanos * MICROSECOND))
        };
        let number = *value.cast::<c_int>() as Nanos;
        match (level, name) {
            (SOL_SOCKET, libc::SO_RCVTIMEO) => options.read_timeout = timeout(),
            (SOL_SOCKET, libc::SO_SNDTIMEO) => options.write_timeout = timeout(),
            (SOL_SOCKET, libc::SO_LINGER) => {
                let linger: libc::linger = *value.cast();
                options.resets_at_close = linger.l_onoff != 0 && linger.l_linger == 0;
            }
            (IPPROTO_TCP, libc::TCP_USER_TIMEOUT) => options.user_timeout = unless_0(number * MILLISECOND),
            (IPPROTO_TCP, libc::TCP_KEEPIDLE) => {
                options.keepalive_time = unless_0(number * SECOND);
                kernel.start_keepalive(id);
            }
            // Nothing is delayed, no port lingers, and no run lasts for the default keepalive time.
            (SOL_SOCKET, libc::SO_REUSEADDR | libc::SO_KEEPALIVE) => {}
            (IPPROTO_TCP, libc::TCP_NODELAY | libc::TCP_KEEPINTVL | libc::TCP_KEEPCNT) => {}
            // TCP_RTO_MAX_MS. Kernels without it are the harder case.
            (IPPROTO_TCP, 44) => return Err(libc::ENOPROTOOPT),
            option => panic!("the socket option {option:?} is not simulated"),
        }
        Ok(0)
    });
    fn getsockopt(fd: Fd, level: c_int, name: c_int, out: *mut c_int, length: *mut socklen_t) -> c_int => with(|kernel| {
        assert_eq!((level, name), (SOL_SOCKET, libc::SO_ERROR), "the option is not simulated");
        *out = kernel.socket_mut(kernel.object_of(fd)?).error.take().unwrap_or(0);
        Ok(0)
    });
    fn send(fd: Fd, start: *const c_void, length: usize, flags: c_int) -> isize => {
        send_bytes(object_of(fd)?, bytes(start, length), flags)
    };
    fn sendmsg(fd: Fd, message: *const libc::msghdr, flags: c_int) -> isize => {
        send_bytes(object_of(fd)?, &gather((*message).msg_iov, (*message).msg_iovlen), flags)
    };
    fn recv(fd: Fd, start: *mut c_void, length: usize, flags: c_int) -> isize => {
        receive_bytes(object_of(fd)?, bytes_mut(start, length), flags)
    };

    fn poll(fds: *mut libc::pollfd, count: usize, timeout_ms: c_int) -> c_int => {
        step();
        Ok(descriptors::poll(items_mut(fds, count), deadline(from_ms(timeout_ms))) as c_int)
    };
    fn ppoll(fds: *mut libc::pollfd, count: usize, timeout: *const libc::timespec, signals: *const c_void) -> c_int => {
        step();
        Ok(descriptors::poll(items_mut(fds, count), deadline(timeout.as_ref().map(nanos))) as c_int)
    };
    fn epoll_create1(flags: c_int) -> c_int => with(|kernel| {
        let id = kernel.add_object(Kind::Epoll(Default::default()), false);
        Ok(kernel.add_descriptor(id))
    });
    fn epoll_ctl(epoll: Fd, operation: c_int, fd: Fd, event: *mut libc::epoll_event) -> c_int => with(|kernel| {
        match operation {
            libc::EPOLL_CTL_ADD => {
                let events = (*event).events.try_into().expect("only level-triggered epoll is simulated");
                kernel.epoll_add(epoll, fd, events, (*event).u64)
            }
            libc::EPOLL_CTL_DEL => kernel.epoll_remove(epoll, fd),
            _ => panic!("EPOLL_CTL_MOD is not simulated"),
        }
        .map(|()| 0)
    });
    fn epoll_wait(fd: Fd, out: *mut libc::epoll_event, count: c_int, timeout_ms: c_int) -> c_int, if is_ours(fd) => {
        step();
        let ready = descriptors::epoll_wait(object_of(fd)?, deadline(from_ms(timeout_ms)));
        let pairs = items_mut(out, count as usize).iter_mut().zip(ready);
        let put = |(out, (events, u64)): (&mut _, _)| *out = libc::epoll_event { events: events as u32, u64 };
        Ok(pairs.map(put).count() as c_int)
    };

    fn getaddrinfo(name: *const c_char, service: *const c_char, hints: *const addrinfo, out: *mut *mut addrinfo) -> c_int => {
        let Some(ip) = look_up(&text(name).to_lowercase()) else { return Ok(libc::EAI_NONAME) };
        let answer = Box::leak(Box::new(std::mem::zeroed::<(addrinfo, sockaddr_in)>()));
        put_address(SocketAddrV4::new(ip, 0), &raw mut answer.1, &raw mut answer.0.ai_addrlen);
        (answer.0.ai_family, answer.0.ai_addr) = (AF_INET, (&raw mut answer.1).cast());
        *out = &raw mut answer.0;
        Ok(0)
    };
    // The few answers of a run stay until its end.
    fn freeaddrinfo(answer: *mut addrinfo) -> () => Ok(());
    fn getnameinfo(address: *const sockaddr, length: socklen_t, name: *mut c_char, name_length: socklen_t, service: *mut c_char, service_length: socklen_t, flags: c_int) -> c_int => {
        Ok(libc::EAI_NONAME)
    };
}

fn object_of(fd: Fd) -> Sys<ObjectId> {
    with(|kernel| kernel.object_of(fd))
}

fn from_ms(timeout_ms: c_int) -> Option<Nanos> {
    Nanos::try_from(timeout_ms).ok().map(|timeout_ms| timeout_ms * MILLISECOND)
}

fn from_c(address: &sockaddr_in) -> SocketAddrV4 {
    SocketAddrV4::new(u32::from_be(address.sin_addr.s_addr).into(), u16::from_be(address.sin_port))
}

/// # Safety
/// Both pointers are valid, unless `out` is null.
unsafe fn put_address(address: SocketAddrV4, out: *mut sockaddr_in, length: *mut socklen_t) {
    let address = sockaddr_in {
        sin_family: AF_INET as u16,
        sin_port: address.port().to_be(),
        sin_addr: libc::in_addr { s_addr: address.ip().to_bits().to_be() },
        sin_zero: [0; 8],
    };
    if !out.is_null() {
        // SAFETY: see above.
        unsafe { (*out, *length) = (address, size_of::<sockaddr_in>() as socklen_t) };
    }
}

/// # Safety
/// `parts` points to `count` valid parts.
pub(super) unsafe fn gather(parts: *const libc::iovec, count: usize) -> Vec<u8> {
    let mut all = Vec::new();
    // SAFETY: see above.
    unsafe {
        items(parts, count).iter().for_each(|one| all.extend(bytes(one.iov_base, one.iov_len)))
    };
    all
}

fn look_up(name: &str) -> Option<Ipv4Addr> {
    if name == "localhost" {
        return Some(Ipv4Addr::LOCALHOST);
    }
    name.parse().ok().or_else(|| {
        wait_for_dns();
        with(|kernel| {
            kernel.network.names.get(name).copied().filter(|_| !kernel.network.is_dns_down)
        })
    })
}

/// A blocking call waits until all bytes are taken, as Linux does.
pub(super) fn send_bytes(id: ObjectId, bytes: &[u8], flags: c_int) -> Sys<isize> {
    // No other thread may run in the handler of a signal.
    if with(|kernel| kernel.descriptors.signalled.is_none()) {
        step();
        crash_point(true);
    }
    let timeout = with(|kernel| kernel.socket(id).options.write_timeout);
    let mut sent = 0;
    let end = deadline(if flags & MSG_DONTWAIT == 0 { timeout } else { Some(0) });
    let result = when_ready(id, POLLOUT, end, |kernel| {
        sent += kernel.send(id, &bytes[sent..])?;
        if sent < bytes.len() { Err(EAGAIN) } else { Ok(()) }
    });
    if sent > 0 { Ok(sent as isize) } else { result.map(|()| 0) }
}

pub(super) fn receive_bytes(id: ObjectId, out: &mut [u8], flags: c_int) -> Sys<isize> {
    step();
    let timeout = with(|kernel| kernel.socket(id).options.read_timeout);
    let end = deadline(if flags & MSG_DONTWAIT == 0 { timeout } else { Some(0) });
    let count_min = if flags & libc::MSG_WAITALL == 0 { 1 } else { out.len() };
    let is_peek = flags & libc::MSG_PEEK != 0;
    when_ready(id, POLLIN, end, |kernel| kernel.receive(id, out, count_min, is_peek))
        .or_else(|errno| match errno {
            EAGAIN => with(|kernel| kernel.receive(id, out, 1, is_peek)),
            _ => Err(errno),
        })
        .map(|count| count as isize)
}
