//! An SMS provider with Twilio's responses, which does what its mood says and keeps a ledger of it.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use serde_json::json;
use tests::fake_http::{FakeHttpServer, FakeResponse};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Mood {
    #[default]
    Up,
    /// It responds with 503.
    Unavailable,
    /// It responds with 500, and has delivered every third order nevertheless.
    Failing,
    /// It delivers, and responds too late.
    Stalling,
    /// It refuses everything with one reply.
    OutOfQuota,
    /// It refuses every fifth order.
    Picky,
}

const BAD_MOOD_MAX: Duration = Duration::from_secs(15);

/// What one request has led to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fate {
    Accepted,
    Refused,
    NotHandled,
    DeliveredWithError,
    DeliveredLate,
    /// No request: a crash or a kill switch, after which Baton counts attempts anew.
    Interrupted,
}

pub(super) struct Provider {
    server: FakeHttpServer,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    mood: Mood,
    /// The orders that were requested in this mood.
    requests: Vec<usize>,
    /// When the first of them arrived.
    first_request_at: Option<Instant>,
    ledger: BTreeMap<usize, Vec<Fate>>,
}

impl Mood {
    pub const BAD: [Self; 5] = [Self::Unavailable, Self::Failing, Self::Stalling, Self::OutOfQuota, Self::Picky];
}

impl Fate {
    pub fn is_delivered(self) -> bool {
        !matches!(self, Self::Refused | Self::NotHandled | Self::Interrupted)
    }
}

impl Provider {
    pub async fn start() -> Self {
        let state = Arc::<Mutex<State>>::default();
        let shared = Arc::clone(&state);
        let server = FakeHttpServer::start(move |request| {
            let form = String::from_utf8_lossy(&request.body);
            let (order, _) = form.split_once("order_").and_then(|(_, rest)| rest.split_once('_')).unwrap();
            shared.lock().unwrap().respond(order.parse().unwrap())
        });
        Self { server: server.await, state }
    }

    pub fn origin(&self) -> String {
        self.server.origin()
    }

    pub fn set(&self, mood: Mood) {
        let mut state = self.state.lock().unwrap();
        state.mood = mood;
        state.requests.clear();
        state.first_request_at = None;
    }

    /// Whether the mood has lasted long enough. A stalling provider should get one order twice, and a used-up quota
    /// should refuse enough for a hold. A bad mood also ends after [`BAD_MOOD_MAX`], because a circuit breaker or a
    /// stop lets only a few requests through in a minute.
    pub fn has_shown_mood(&self) -> bool {
        let state = self.state.lock().unwrap();
        match state.mood {
            mood if mood != Mood::Up && state.first_request_at.is_some_and(|at| at.elapsed() > BAD_MOOD_MAX) => true,
            Mood::Stalling => state.requests.split_last().is_some_and(|(last, earlier)| earlier.contains(last)),
            Mood::OutOfQuota | Mood::Picky | Mood::Up => state.requests.len() > 10,
            Mood::Unavailable | Mood::Failing => !state.requests.is_empty(),
        }
    }

    pub fn note_interruption(&self) {
        self.state.lock().unwrap().ledger.values_mut().for_each(|fates| fates.push(Fate::Interrupted));
    }

    /// The requests for each order.
    pub fn ledger(&self) -> BTreeMap<usize, Vec<Fate>> {
        self.state.lock().unwrap().ledger.clone()
    }
}

impl State {
    fn respond(&mut self, order: usize) -> FakeResponse {
        let refusal = |code, message| (Fate::Refused, 400, json!({"code": code, "message": message}));
        let (fate, status, body) = match self.mood {
            Mood::Unavailable => (Fate::NotHandled, 503, json!({})),
            Mood::Failing if order.is_multiple_of(3) => (Fate::DeliveredWithError, 500, json!({})),
            Mood::Failing => (Fate::NotHandled, 500, json!({})),
            Mood::Stalling => (Fate::DeliveredLate, 201, json!({"sid": "SM1"})),
            Mood::OutOfQuota => refusal(63_038, "The account has exceeded its daily limit"),
            Mood::Picky if order.is_multiple_of(5) => refusal(21_617, "The message is too long"),
            Mood::Up | Mood::Picky => (Fate::Accepted, 201, json!({"sid": "SM1"})),
        };
        self.requests.push(order);
        self.first_request_at.get_or_insert_with(Instant::now);
        self.ledger.entry(order).or_default().push(fate);
        let delay = if fate == Fate::DeliveredLate { Duration::from_mins(1) } else { Duration::ZERO };
        FakeResponse { delay, status, body: body.to_string(), ..FakeResponse::default() }
    }
}
