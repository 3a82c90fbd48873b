//! A winner whose disk hangs before it serves.

use super::*;

#[test]
fn followers_that_have_waited_for_the_start_in_vain_are_not_taken_back() {
    let leading = Leading::start(&[], "initLimit=15");
    // Opening it for writing blocks until somebody reads.
    let fifo = leading._dir.path().join("data/version-2/currentEpoch.tmp");
    std::fs::remove_file(fifo.with_extension("")).unwrap();
    assert!(std::process::Command::new("mkfifo").arg(&fifo).status().unwrap().success());
    let is_refused = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
        let mut followers = [1, 2].map(|sid| leading.follower(sid, 0, 0));
        for follower in &mut followers {
            follower.expect(PacketType::Diff);
            let new_leader = follower.expect(PacketType::NewLeader).zxid.0;
            follower.send(PacketType::Ack, new_leader, None);
        }
        followers.iter_mut().for_each(Learner::expect_end);
        let mut again = leading.connect();
        again.introduce(PacketType::FollowerInfo, 1, 1);
        again.next().is_err()
    }));
    let _reader = std::fs::File::options().read(true).write(true).open(&fifo).unwrap();
    drop(leading);
    assert!(is_refused.unwrap());
}
