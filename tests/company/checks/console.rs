//! Every link of the console leads to a page that works.

use std::collections::{BTreeSet, VecDeque};

use baton_local_cluster::get;
use tests::curl::curl;
use tests::waiting::eventually;

use crate::company::Company;

pub(crate) async fn follow_every_link(company: &Company) {
    let start = "/console/overview".to_owned();
    let mut seen = BTreeSet::from([start.clone()]);
    let mut queue = VecDeque::from([(start, String::new())]);
    let mut failures = Vec::new();
    while let Some((path, source)) = queue.pop_front() {
        // A page that is unavailable during an election recovers.
        let page = eventually(&format!("{path} is available"), async || {
            let page = get(company.node().http(), &path).await.unwrap();
            (page.status != 503 && !page.body.contains("currently unavailable")).then_some(page)
        })
        .await;
        if page.status == 303 {
            let url = format!("http://{}{path}", company.node().http());
            let location = curl(&[&url], b"").await.header("location").unwrap().to_owned();
            queue.extend(seen.insert(location.clone()).then_some((location, path)));
            continue;
        }
        if page.status != 200 {
            failures.push(format!("{path}, which {source} links to, has the status {}", page.status));
            continue;
        }
        if let Some((_, alert)) = page.body.split_once(r#"<p class="note bad" role="alert">"#) {
            failures.push(format!("{path}, which {source} links to, shows an error: {alert:.200}"));
        }
        for link in links(&page.body) {
            if seen.insert(link.clone()) {
                queue.push_back((link, path.clone()));
            }
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
    assert!(seen.len() > 500, "the console has only {} pages", seen.len());
}

/// The links of a page, and the panels that its script would load.
fn links(page: &str) -> impl Iterator<Item = String> {
    let values = [" href=\"", " data-load=\""].into_iter().flat_map(|attribute| page.split(attribute).skip(1));
    let paths = values.filter_map(|rest| rest.split(['"', '#']).next());
    paths.filter(|path| path.starts_with("/console/")).map(|path| path.replace("&amp;", "&"))
}
