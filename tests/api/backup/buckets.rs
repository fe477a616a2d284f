//! A bucket whose server refuses conditional writes.

use std::collections::BTreeMap;
use std::sync::Mutex;

use baton_backup::{S3Config, StoreDirectory};
use tests::fake_http::{FakeHttpServer, FakeResponse};

#[tokio::test(flavor = "multi_thread")]
async fn a_file_is_created_once_without_conditional_writes() {
    let objects = Mutex::new(BTreeMap::new());
    let server = FakeHttpServer::start(move |request| {
        let (method, path) = request.line.split_once(' ').unwrap();
        let mut objects = objects.lock().unwrap();
        let (status, body) = match method {
            "PUT" if request.headers.contains_key("if-none-match") => {
                (501, "<Error><Code>NotImplemented</Code></Error>".to_owned())
            }
            "PUT" => {
                objects.insert(path.to_owned(), String::from_utf8_lossy(&request.body).into_owned());
                (200, String::new())
            }
            _ if !path.contains("/archive/") => (200, "<ListBucketResult></ListBucketResult>".to_owned()),
            _ => objects.get(path).map_or((404, String::new()), |content| (200, content.clone())),
        };
        FakeResponse { status, body, headers: [("etag".to_owned(), "1".to_owned())].into(), ..Default::default() }
    })
    .await;
    let variables = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"].map(|name| (name.to_owned(), "test".to_owned()));
    let config = S3Config { s3_endpoint: Some(server.origin()), variables: variables.into() };
    let bucket = StoreDirectory::open(&"s3://shop/archive".parse().unwrap(), &config).await.unwrap();

    assert_eq!(bucket.create("round", b"first".to_vec()).await, Ok(true));
    assert_eq!(bucket.create("round", b"second".to_vec()).await, Ok(false));
    assert_eq!(bucket.get("round").await, Ok(Some("first".into())));
}
