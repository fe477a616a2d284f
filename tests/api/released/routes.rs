//! A node serves every released HTTP route. The routes of the JSON API follow from the methods in the protos.

use tests::curl::{curl, public_address};

use crate::harness::NodeProcess;

/// Each line has a listener, a path and its HTTP methods.
const ROUTES: &str = include_str!("../../compatibility/released/routes.txt");

#[tokio::test(flavor = "multi_thread")]
async fn no_released_route_has_gone() {
    let node = NodeProcess::start_with("[public]\nlisten = '127.0.0.1:0'\nurl = 'https://news.shop.example'").await;
    let public = public_address(&node.sink().with_file_name("node.log"));
    for route in ROUTES.lines() {
        let words: Vec<_> = route.split(' ').collect();
        let [listener, path, methods @ ..] = &words[..] else { panic!("`{route}` has no path") };
        let address = if *listener == "public" { public } else { node.http() };
        // A route lists its methods when it refuses another one, so this needs no valid link or key.
        let url = format!("http://{address}{}", path.replace(['{', '}'], ""));
        let response = curl(&["--request", "TRACE", &url], b"").await;
        let allowed = response.header("allow").unwrap_or_default();
        assert!(
            response.status == 405 && methods.iter().all(|method| allowed.contains(method)),
            "{route}: {response:?}"
        );
    }
}
