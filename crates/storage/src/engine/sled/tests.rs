//! Tests opening a sled store while the file lock of a just-closed store is still held.

use super::*;

#[test]
fn open_waits_for_the_previous_lock() {
    let directory = tempfile::tempdir().unwrap();
    drop(SledStore::open(directory.path(), 1 << 20).unwrap());
    let locked_file = File::open(directory.path().join("db")).unwrap();
    locked_file.lock().unwrap();
    let unlocker = std::thread::spawn(move || {
        std::thread::sleep(Duration::from_millis(200));
        drop(locked_file);
    });
    SledStore::open(directory.path(), 1 << 20).unwrap();
    unlocker.join().unwrap();
}
