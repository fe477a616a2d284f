//! Keeps one repository deployed to two clusters while the console edits both, in random order.
//!
//! Every change writes a value that no other change does, so the test can follow each edit by its value. It never reads
//! a lock file: what a commit *knows* is what the clusters contained when it or an ancestor was pulled.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::fixture::{Checkout, TestCluster, has};

const STEPS: usize = 100;
const IDS: [&str; 3] = ["a", "b", "c"];
const FIELDS: [&str; 2] = ["subject", "text"];

/// The value of each field, by the template's id and the field's name.
type Values = BTreeMap<(&'static str, &'static str), String>;

struct Commit {
    hash: String,
    /// The edits that were pulled, or discarded after a refusal.
    known: BTreeSet<String>,
}

struct Environment {
    cluster: TestCluster,
    /// The edit that has deleted a template, while it stays deleted.
    deletions: BTreeMap<&'static str, String>,
    /// Every value that the cluster has had.
    history: BTreeSet<String>,
}

impl Environment {
    async fn start() -> Self {
        Self { cluster: TestCluster::start("").await, deletions: BTreeMap::new(), history: BTreeSet::new() }
    }

    async fn values(&mut self) -> Values {
        let mut values = Values::new();
        for id in IDS {
            let text = self.cluster.template(id).await;
            if text.is_some() {
                self.deletions.remove(id);
            }
            values.extend(text.iter().flat_map(|text| fields(id, text)));
        }
        self.history.extend(values.values().cloned());
        values
    }

    fn command(&self, arguments: &str) -> String {
        format!("baton {arguments} --endpoint {}", self.cluster.node.endpoint())
    }
}

struct Story {
    random: fastrand::Rng,
    environments: [Environment; 2],
    repository: Checkout,
    commits: Vec<Commit>,
    refusals: usize,
}

impl Story {
    async fn edit_in_console(&mut self, at: usize, id: &'static str, value: &str) {
        let environment = &mut self.environments[at];
        let values = environment.values().await;
        if values.contains_key(&(id, FIELDS[0])) && self.random.usize(..6) == 0 {
            self.repository.run(&environment.command(&format!("delete template {id}"))).await;
            environment.deletions.insert(id, value.to_owned());
            return;
        }
        let edited = self.random.choice(FIELDS).unwrap();
        let [subject, text] = FIELDS.map(|field| match values.get(&(id, field)) {
            Some(kept) if field != edited => kept.clone(),
            _ => format!("{value}-{field}"),
        });
        environment
            .cluster
            .edit_in_console(&format!("{{kind: Template, id: {id}, subject: {subject}, text: {text}}}"))
            .await;
        environment.values().await;
    }

    async fn edit_in_git(&mut self, id: &'static str, value: &str) {
        let edited = self.random.choice(FIELDS).unwrap();
        match self.repository.try_read(&path(id)) {
            Some(_) if self.random.usize(..6) == 0 => drop(self.repository.run(&format!("rm {}", path(id))).await),
            Some(text) => self.repository.write(&path(id), &text.replace(&self.files()[&(id, edited)], value)),
            None => self.repository.write(&path(id), &template(id, value)),
        }
        self.commit([]).await;
    }

    /// Deploys a commit from a new checkout. Returns whether that succeeded.
    async fn deploy(&mut self, at: usize, commit: usize) -> bool {
        let environment = &mut self.environments[at];
        let Commit { hash, known } = &self.commits[commit];
        let before = environment.values().await;
        let deletions = environment.deletions.clone();
        let checkout = self.repository.clone_at(hash).await;
        let result = checkout.try_run(&environment.command("apply journeys --prune")).await;
        let after = environment.values().await;
        if let Err(refusal) = &result {
            has(refusal, "that the files have not seen");
            assert_eq!(before, after, "a refused deployment changes nothing");
            self.refusals += 1;
            return false;
        }
        let replaced = before.iter().filter(|(field, value)| after.get(*field) != Some(*value)).map(|(_, value)| value);
        let undone = deletions.iter().filter(|(id, _)| !environment.deletions.contains_key(*id)).map(|(_, edit)| edit);
        for value in replaced.chain(undone).filter(|value| is_edit(value)) {
            assert!(known.contains(value), "the deployment has lost {value}");
        }
        assert!(files_of(&checkout).iter().all(|(field, value)| after.get(field) == Some(value)), "{after:?}");
        true
    }

    async fn pull(&mut self, at: usize) {
        let before = self.files();
        let commented = |id: &&str| self.repository.try_read(&path(id)).is_some_and(|text| text.contains(&comment(id)));
        let commented: Vec<_> = IDS.into_iter().filter(commented).collect();
        let published = self.environments[at].values().await;
        let environment = &self.environments[at];
        let refusal = self.repository.try_run(&environment.command("pull journeys")).await.err().unwrap_or_default();
        if !refusal.is_empty() {
            assert_eq!(self.files(), before, "a refused pull changes nothing");
            let choice = if self.random.bool() { "take" } else { "discard" };
            self.repository.run(&environment.command(&format!("pull journeys --{choice} conflicts"))).await;
        }
        let after = self.files();
        let known = &self.commits.last().unwrap().known;
        let is_merged = |id: &str| !refusal.contains(&format!("Template/{id} was"));
        for (field, value) in published.iter().filter(|((id, _), value)| is_merged(id) && is_edit(value)) {
            assert!(known.contains(value) || after.get(field) == Some(value), "the pull has missed {value}");
        }
        for (id, deletion) in environment.deletions.iter().filter(|(id, _)| is_merged(id)) {
            assert!(
                known.contains(deletion) || !after.contains_key(&(*id, FIELDS[0])),
                "the pull has missed {deletion}"
            );
        }
        for (field, value) in before.iter().filter(|((id, _), _)| is_merged(id)) {
            assert!(
                after.get(field) == Some(value) || environment.history.contains(value),
                "the pull has lost {value}"
            );
        }
        for (id, text) in commented.into_iter().filter_map(|id| Some((id, self.repository.try_read(&path(id))?))) {
            has(&text, &comment(id));
        }
        let seen: Vec<_> = published.into_values().chain(environment.deletions.values().cloned()).collect();
        self.commit(seen).await;
    }

    async fn commit(&mut self, seen: impl IntoIterator<Item = String>) {
        let mut known = self.commits.last().map_or_default(|commit| commit.known.clone());
        known.extend(seen);
        self.commits.push(Commit { hash: self.repository.commit().await, known });
    }

    fn files(&self) -> Values {
        files_of(&self.repository)
    }

    fn head(&self) -> usize {
        self.commits.len() - 1
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_edit_of_two_clusters_is_lost_without_a_refusal() {
    let seed = std::env::var("BATON_SEED").map_or_else(|_| fastrand::u64(..), |seed| seed.parse().unwrap());
    println!("replay with: BATON_SEED={seed} cargo xtask test no_edit_of_two_clusters");
    let environments = <[_; 2]>::from(tokio::join!(Environment::start(), Environment::start()));
    let repository = Checkout::new(&environments[0].cluster, "acme/shop").await;
    repository.write("journeys/topic.yaml", "{kind: Topic, id: news, default: subscribed}");
    for id in &IDS[1..] {
        repository.write(&path(id), &template(id, &format!("git-{id}")));
    }
    let random = fastrand::Rng::with_seed(seed);
    let mut story = Story { random, environments, repository, commits: Vec::new(), refusals: 0 };
    story.commit([]).await;
    assert!(story.deploy(0, 0).await && story.deploy(1, 0).await);

    for step in 0..STEPS {
        let at = story.random.usize(..2);
        let id = story.random.choice(IDS).unwrap();
        let action = story.random.usize(..10);
        println!("step {step}: action {action}, cluster {at}, template {id}");
        match action {
            0..3 => story.edit_in_console(at, id, &format!("console-{step}")).await,
            3 => story.edit_in_git(id, &format!("git-{step}-changed")).await,
            4 => _ = story.deploy(at, story.head()).await,
            5 | 6 => {
                let commit = story.head().saturating_sub(story.random.usize(1..5));
                story.deploy(at, commit).await;
            }
            7 => story.pull(at).await,
            _ => {
                story.pull(at).await;
                if story.random.bool() {
                    story.edit_in_git(id, &format!("git-{step}-changed")).await;
                }
                let is_new =
                    story.environments[at].deletions.contains_key(id) && story.files().contains_key(&(id, "text"));
                assert!(story.deploy(at, story.head()).await || is_new, "a deployment after a pull was refused");
            }
        }
    }
    for at in [0, 1] {
        story.pull(at).await;
    }
    for at in [0, 1] {
        assert!(story.deploy(at, story.head()).await, "the last deployment was refused");
    }
    assert!(story.refusals > 0, "no deployment has met an edit");
}

fn is_edit(value: &str) -> bool {
    value.starts_with("console-")
}

/// The name that a pull gives to a new file.
fn path(id: &str) -> String {
    format!("journeys/template-{id}.yaml")
}

fn comment(id: &str) -> String {
    format!("# About {id}.")
}

fn template(id: &str, value: &str) -> String {
    format!("kind: Template\nid: {id}\nsubject: {value}-subject {}\ntext: {value}-text\n", comment(id))
}

fn fields(id: &'static str, text: &str) -> [((&'static str, &'static str), String); 2] {
    let document: Value = serde_saphyr::from_str(text).unwrap();
    FIELDS.map(|field| ((id, field), document[field].as_str().unwrap().to_owned()))
}

fn files_of(checkout: &Checkout) -> Values {
    IDS.into_iter().filter_map(|id| Some(fields(id, &checkout.try_read(&path(id))?))).flatten().collect()
}
