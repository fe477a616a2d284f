//! The virtual object: one per customer, its handlers one after the other.

use std::net::SocketAddr;
use std::time::Duration;

use peers_front::SinkClient;
use restate_sdk::prelude::*;
use serde::{Deserialize, Serialize};

/// An event as the handler gets it.
#[derive(Debug, Serialize, Deserialize)]
pub struct CustomerEvent {
    /// The event's time, in RFC 3339.
    pub happened: String,
    /// The customer's `plan` trait, if the event sets it.
    pub plan: Option<String>,
    /// The event's properties, traits and context.
    pub body: serde_json::Value,
    /// The number of the message that follows, if one does.
    pub message: Option<u64>,
    /// How long after this it follows.
    pub wait_ms: Option<u64>,
}

/// What is kept of a customer.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Profile {
    events: u64,
    last_seen: String,
    plan: Option<String>,
}

struct Customer {
    post: SinkClient,
}

#[object]
impl Customer {
    #[handler]
    async fn event(&self, context: ObjectContext<'_>, event: Json<CustomerEvent>) -> Result<(), HandlerError> {
        let event = event.into_inner();
        let known = context.get::<Json<Profile>>("profile").await?.map(Json::into_inner).unwrap_or_default();
        let plan = event.plan.or(known.plan);
        context.set("profile", Json(Profile { events: known.events + 1, last_seen: event.happened, plan }));
        match (event.message, event.wait_ms) {
            (Some(number), None) => self.send_message(&context, number).await,
            (Some(number), Some(wait)) => {
                let myself = context.object_client::<CustomerClient>(context.key().to_owned());
                myself.remind(Json(number)).send_after(Duration::from_millis(wait));
                Ok(())
            }
            (None, _) => Ok(()),
        }
    }

    #[handler]
    async fn remind(&self, context: ObjectContext<'_>, number: Json<u64>) -> Result<(), HandlerError> {
        self.send_message(&context, number.into_inner()).await
    }
}

impl Customer {
    /// Posts once, as far as the server knows.
    async fn send_message(&self, context: &ObjectContext<'_>, number: u64) -> Result<(), HandlerError> {
        let post = || async {
            self.post.send(number).await;
            Ok::<(), HandlerError>(())
        };
        Ok(context.run(post).name("post").await?)
    }
}

/// Lets the server call the handlers.
pub fn serve(port: u16, post: SinkClient) {
    let endpoint = Endpoint::builder().bind(Customer { post }).build();
    let address = SocketAddr::from(([127, 0, 0, 1], port));
    tokio::spawn(HttpServer::new(endpoint).listen_and_serve(address));
}
