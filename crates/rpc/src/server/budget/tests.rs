//! Tests how the messages of a request body are charged, wherever its frames end.

use futures::stream;
use http_body_util::{BodyExt, StreamBody};
use tonic_types::StatusExt;

use super::*;
use crate::tests::fake_access::AllowAll;

/// How many of the largest messages fit into a budget, if each has a call of its own.
const LARGEST_CALLS_MAX: usize = 11;

fn prefix(length: usize) -> Vec<u8> {
    [&[0][..], &u32::try_from(length).unwrap().to_be_bytes()].concat()
}

/// Returns messages whose bytes would declare a huge length if they were taken for a prefix.
fn messages(lengths: &[usize]) -> Vec<u8> {
    lengths.iter().flat_map(|length| [prefix(*length), vec![0xff; *length]].concat()).collect()
}

/// Reads `bytes` in frames of `frame_bytes`. Returns the bytes that were passed on, or the reason for the refusal.
async fn read(memory: &Arc<CallMemory>, bytes: &[u8], frame_bytes: usize) -> Result<Vec<u8>, String> {
    let frames = bytes.chunks(frame_bytes).map(|frame| Ok::<_, Status>(Frame::data(Bytes::copy_from_slice(frame))));
    let body = memory.charge(Body::new(StreamBody::new(stream::iter(frames.collect::<Vec<_>>()))));
    let read = body.collect().await.map_err(|status| status.get_details_error_info().unwrap().reason)?;
    Ok(read.to_bytes().into())
}

fn call(budget: &RequestBudget) -> Arc<CallMemory> {
    CallMemory::new(budget, Arc::new(AllowAll))
}

#[tokio::test]
async fn each_message_is_charged_once_wherever_the_frames_end() {
    let bytes = messages(&[7, 0, 0, 300, 1]);
    for frame_bytes in (1..=20).chain([bytes.len()]) {
        let memory = call(&RequestBudget::default());
        assert_eq!(read(&memory, &bytes, frame_bytes).await.as_ref(), Ok(&bytes));
        assert_eq!(memory.messages().len(), 5, "frames of {frame_bytes} bytes");
    }
}

#[tokio::test]
async fn a_prefix_takes_the_memory_until_its_message_is_released_or_its_call_ends() {
    let budget = RequestBudget::default();
    let declare = async || {
        let memory = call(&budget);
        read(&memory, &prefix(REQUEST_BYTES_MAX), 2).await.map(|_| memory)
    };
    let mut calls = Vec::new();
    for _ in 0..LARGEST_CALLS_MAX {
        calls.push(declare().await.unwrap());
    }
    assert_eq!(declare().await.err().unwrap(), "OVERLOADED");
    assert!(read(&call(&budget), &messages(&[1_000]), 100).await.is_ok(), "small messages have their own share");
    calls[0].release_oldest();
    calls.push(declare().await.unwrap());
    assert!(declare().await.is_err());
    calls.pop();
    assert!(declare().await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn congestion_refuses_new_calls_but_none_that_was_admitted() {
    let budget = RequestBudget::default();
    let [slow, admitted] = [call(&budget), call(&budget)];
    let uploading = call(&budget);
    for large in [&slow, &uploading] {
        large.reserve(100_000).unwrap();
    }
    slow.note_arrival();
    admitted.reserve(REQUEST_BYTES_MAX).unwrap();
    tokio::time::advance(std::time::Duration::from_secs(2)).await;
    uploading.note_arrival();
    drop(uploading);
    assert!(call(&budget).reserve(100_000).is_ok(), "only its client was slow");
    drop(slow);
    assert!(call(&budget).reserve(100_000).is_err());
    assert!(CallMemory::forwarded(&budget, Arc::new(AllowAll)).reserve(100_000).is_ok());
    assert!(admitted.grow_to(100_000).is_ok(), "its body is still arriving");
    assert!(admitted.reserve(100_000).is_ok(), "it is a stream with a message in flight");
}
