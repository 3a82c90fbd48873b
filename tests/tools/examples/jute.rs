//! Encodes a record, and reads it back.

use zabkeeper::jute::{Input, Jute, JuteError};

zabkeeper::records! {
    /// A record of your own.
    Worker { port: i32, host: String }
}

pub fn example() -> Result<(), JuteError> {
    let worker = Worker { port: 80, host: "a".to_owned() };
    let bytes = worker.to_bytes();
    // Numbers are big endian, and a string follows its length.
    assert_eq!(bytes, [0, 0, 0, 80, 0, 0, 0, 1, b'a']);
    assert_eq!(Worker::decode(&mut Input::unbounded(&bytes))?, worker);

    // Missing bytes give an error.
    assert!(Worker::decode(&mut Input::unbounded(&bytes[..6])).is_err());
    Ok(())
}
