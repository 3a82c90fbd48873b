//! The least that an ensemble does for a write: its member forwards it to the leader, all members append
//! and sync it, and it is answered when a majority has done so. The members talk over TCP.
//!
//! There is no tree, no checksum and no recovery. What arrives together is one proposal, and each step
//! is taken by the thread that has learned of it.

use std::collections::VecDeque;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::Arc;

use byteorder::{BigEndian, ReadBytesExt};
use crossbeam_channel::Sender;
use parking_lot::Mutex;

use super::batch::{Batch, CHUNK_BYTES, spawn, start_sync_thread};
use crate::sync_file::SyncFile;

/// Requests to the leader, or a proposal from it. The count is that of their batches.
const DATA: u8 = 0;
/// To the leader: so many more proposals are synced. From it: so many more of the follower's batches
/// are committed.
const DONE: u8 = 1;

/// The leader or a follower.
pub(super) struct Member {
    /// The batches of its own clients, until they are committed.
    waiting: Arc<Mutex<VecDeque<Batch>>>,
    /// The requests that the next flush passes on, and the number of their batches.
    unsent: Mutex<(Vec<u8>, usize)>,
    role: Role,
}

enum Role {
    Leader(Arc<Leader>),
    Follower(Arc<Mutex<TcpStream>>),
}

struct Leader {
    waiting: Arc<Mutex<VecDeque<Batch>>>,
    state: Mutex<LeaderState>,
}

/// The leader is member 0.
#[derive(Default)]
struct LeaderState {
    followers: Vec<TcpStream>,
    log: Option<Sender<(Vec<u8>, usize)>>,
    /// Of each proposal in flight: the member that it is from, and the number of its batches.
    proposals: VecDeque<(usize, usize)>,
    /// The number of proposals that each member has synced.
    synced: Vec<usize>,
    committed: usize,
}

/// Starts a member for each file. The first one leads.
pub(super) fn start_members(files: Vec<SyncFile>) -> io::Result<Vec<Member>> {
    let state = LeaderState { synced: vec![0; files.len()], ..LeaderState::default() };
    let leader = Arc::new(Leader { waiting: Arc::default(), state: Mutex::new(state) });
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let start = |(id, file): (usize, SyncFile)| {
        let leader = Arc::clone(&leader);
        if id == 0 {
            let own = Arc::clone(&leader);
            let log = start_sync_thread(file, move |counts| own.ack(0, counts.iter().sum()))?;
            leader.state.lock().log = Some(log);
            return Ok(Member::new(Arc::clone(&leader.waiting), Role::Leader(leader)));
        }
        let to_leader = TcpStream::connect(listener.local_addr()?)?;
        let (to_follower, _) = listener.accept()?;
        to_leader.set_nodelay(true)?;
        to_follower.set_nodelay(true)?;
        leader.state.lock().followers.push(to_follower.try_clone()?);
        spawn("echo-handler", move || leader.handle(id, to_follower))?;
        follow(to_leader, file)
    };
    files.into_iter().enumerate().map(start).collect()
}

fn follow(stream: TcpStream, file: SyncFile) -> io::Result<Member> {
    let to_leader = Arc::new(Mutex::new(stream.try_clone()?));
    let member = Member::new(Arc::default(), Role::Follower(Arc::clone(&to_leader)));
    let log = start_sync_thread(file, move |counts: Vec<usize>| {
        to_leader.lock().write_all(&packet(DONE, counts.iter().sum(), &[]))
    })?;
    let waiting = Arc::clone(&member.waiting);
    spawn("echo-follower", move || {
        read_packets(stream, |kind, count, data| match kind {
            DATA => log.send((data, 1)).map_err(io::Error::other),
            _ => {
                answer(&waiting, count);
                Ok(())
            }
        })
    })?;
    Ok(member)
}

impl Member {
    fn new(waiting: Arc<Mutex<VecDeque<Batch>>>, role: Role) -> Member {
        Member { waiting, unsent: Mutex::default(), role }
    }

    pub(super) fn submit(&self, requests: &[u8], batch: Batch) {
        let mut unsent = self.unsent.lock();
        self.waiting.lock().push_back(batch);
        unsent.0.extend_from_slice(requests);
        unsent.1 += 1;
    }

    /// Passes on what was submitted.
    pub(super) fn flush(&self) -> io::Result<()> {
        // The guard keeps the requests in the order of `waiting`.
        let mut unsent = self.unsent.lock();
        let (requests, count) = std::mem::take(&mut *unsent);
        match &self.role {
            _ if count == 0 => Ok(()),
            Role::Leader(leader) => leader.propose(0, count, requests),
            Role::Follower(stream) => stream.lock().write_all(&packet(DATA, count, &requests)),
        }
    }
}

impl Drop for Member {
    /// The threads of the members end with the leader's connections and log.
    fn drop(&mut self) {
        if let Role::Leader(leader) = &self.role {
            let mut state = leader.state.lock();
            state.followers.iter().for_each(|stream| drop(stream.shutdown(Shutdown::Both)));
            state.log = None;
        }
    }
}

impl Leader {
    fn handle(&self, id: usize, stream: TcpStream) -> io::Result<()> {
        read_packets(stream, |kind, count, data| match kind {
            DATA => self.propose(id, count, data),
            _ => self.ack(id, count),
        })
    }

    fn propose(&self, origin: usize, batches: usize, requests: Vec<u8>) -> io::Result<()> {
        let proposal = packet(DATA, batches, &requests);
        let mut state = self.state.lock();
        state.proposals.push_back((origin, batches));
        let log = state.log.as_ref().ok_or(io::ErrorKind::BrokenPipe)?;
        log.send((requests, 1)).map_err(io::Error::other)?;
        state.followers.iter_mut().try_for_each(|stream| stream.write_all(&proposal))
    }

    fn ack(&self, id: usize, proposals: usize) -> io::Result<()> {
        let mut state = self.state.lock();
        let Some(batches) = state.commit(id, proposals) else { return Ok(()) };
        // A follower without such clients has to hear of a commit too.
        for (stream, count) in state.followers.iter_mut().zip(batches.iter().skip(1)) {
            stream.write_all(&packet(DONE, *count, &[]))?;
        }
        drop(state);
        batches.first().inspect(|own| answer(&self.waiting, **own));
        Ok(())
    }
}

impl LeaderState {
    /// Notes that member `id` has synced more proposals. If that commits some, returns the number of
    /// their batches for each member.
    #[expect(clippy::indexing_slicing, reason = "ids are indices of `synced`")]
    fn commit(&mut self, id: usize, proposals: usize) -> Option<Vec<usize>> {
        self.synced[id] += proposals;
        let mut sorted = self.synced.clone();
        sorted.sort_unstable();
        let on_majority = sorted[(sorted.len() - 1) / 2];
        let count = on_majority - std::mem::replace(&mut self.committed, on_majority);
        let mut batches = vec![0; sorted.len()];
        self.proposals.drain(..count).for_each(|(origin, count)| batches[origin] += count);
        (count > 0).then_some(batches)
    }
}

fn answer(waiting: &Mutex<VecDeque<Batch>>, count: usize) {
    // The guard stays, so that a thread with the next commit cannot answer the same client first.
    waiting.lock().drain(..count).for_each(Batch::answer);
}

fn packet(kind: u8, count: usize, data: &[u8]) -> Vec<u8> {
    let [count, length] = [count, data.len()].map(|number| (number as u64).to_be_bytes());
    [&[kind][..], &count, &length, data].concat()
}

fn read_packets(
    stream: TcpStream,
    mut handle: impl FnMut(u8, usize, Vec<u8>) -> io::Result<()>,
) -> io::Result<()> {
    let mut input = BufReader::with_capacity(CHUNK_BYTES, stream);
    while !input.fill_buf()?.is_empty() {
        let (kind, count) = (input.read_u8()?, input.read_u64::<BigEndian>()?);
        let mut data = vec![0; input.read_u64::<BigEndian>()? as usize];
        input.read_exact(&mut data)?;
        handle(kind, count as usize, data)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proposal_is_committed_once_by_any_majority() {
        let proposals = [(1, 5), (0, 2), (1, 1)].into();
        let mut state = LeaderState { proposals, synced: vec![0; 3], ..LeaderState::default() };
        assert_eq!(state.commit(2, 3), None);
        assert_eq!(state.commit(1, 1), Some(vec![0, 5, 0]));
        assert_eq!(state.commit(0, 1), None);
        assert_eq!(state.commit(0, 2), Some(vec![2, 1, 0]));
        assert_eq!(state.commit(1, 2), None);
    }
}
