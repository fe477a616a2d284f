//! What will become of one customer's message if no further event arrives. Nothing is stored.
//!
//! The caller plays the sender: it takes each attempt, renders and screens it, and reports how it would end.

mod simulation;

use std::sync::Arc;

use baton_governance::AttemptOutcome;
use baton_journey::journey::Journey;
use baton_journey::schedule::Calendar;
use baton_model::budget::BudgetCharge;
use baton_model::text_id::StepId;
use jiff::Timestamp;

use self::simulation::Simulation;
use super::Customer;
use super::prospect::Prospect;
use crate::{Command, Environment, Permitted};

/// A copy of a customer on the way to a message.
#[derive(Debug)]
pub struct Forecast {
    customer: Customer,
    method: Method,
}

#[derive(Debug)]
enum Method {
    /// The time of the entry is known, so the real decisions are made up to then and beyond.
    Simulated(Simulation),
    /// The customer is assumed to reach the step now, without an event. Each channel has an attempt.
    Assumed { prospect: Prospect, attempts: Vec<Permitted>, refusal: Option<String> },
}

impl Forecast {
    /// Begins the forecast for a message step, or else for the first message that the customer reaches. All events must
    /// be in memory.
    pub fn new(
        mut customer: Customer,
        journey: &Arc<Journey>,
        step: Option<&StepId>,
        environment: &Environment<'_>,
    ) -> Self {
        let assumed = step.or_else(|| Some(journey.messages().next()?.0)).and_then(|id| journey.find(id));
        let method = if let Some((_, step)) = assumed.filter(|_| !Self::is_simulated(journey)) {
            customer.apply(Command::Adopt, environment);
            let prospect = customer.prospect(journey, step, environment);
            let is_sent = matches!(prospect, Prospect::Sent | Prospect::Held(_));
            let attempts = if is_sent { customer.outlooks(journey, step, environment) } else { Vec::new() };
            Method::Assumed { prospect, attempts, refusal: None }
        } else {
            Method::Simulated(Simulation::new(&mut customer, journey, step, environment))
        };
        Self { customer, method }
    }

    /// Whether forecasts of a journey run up to its send time. Otherwise their attempts lack the values of an event.
    pub fn is_simulated(journey: &Journey) -> bool {
        journey.entry.schedule.as_ref().is_some_and(|schedule| !matches!(schedule.calendar, Calendar::Own(_)))
    }

    /// The customer at the point that the forecast has reached.
    pub fn customer(&self) -> &Customer {
        &self.customer
    }

    /// The next attempt, which the caller must [settle](Self::settle). `None` once the [result](Self::result) is known.
    pub fn next_attempt(&mut self, environment: &Environment<'_>) -> Option<Permitted> {
        match &mut self.method {
            Method::Simulated(simulation) => simulation.next_attempt(&mut self.customer, environment),
            Method::Assumed { attempts, .. } => {
                attempts.first().map(|first| Permitted { lacks_items: false, ..first.clone() })
            }
        }
    }

    /// Whether the last attempt is of another message, which matters only for caps, gaps and the budget.
    pub fn is_at_other_message(&self) -> bool {
        matches!(&self.method, Method::Simulated(simulation) if !simulation.is_observing)
    }

    /// Takes the outcome of the last attempt.
    pub fn settle(&mut self, attempt: &Permitted, outcome: AttemptOutcome, environment: &Environment<'_>) {
        match &mut self.method {
            Method::Simulated(simulation) => simulation.settle(&mut self.customer, attempt, outcome, environment),
            Method::Assumed { attempts, refusal, .. } => match outcome {
                AttemptOutcome::Refused(reason) => {
                    attempts.remove(0);
                    refusal.get_or_insert_with(|| reason.name().to_owned());
                }
                AttemptOutcome::RenderError(reason) => {
                    attempts.clear();
                    *refusal = Some(reason.name().to_owned());
                }
                _ => {
                    attempts.clear();
                    *refusal = None;
                }
            },
        }
    }

    /// What the journey's earlier messages take from its budget, and when.
    pub fn other_charges(&self) -> &[(Timestamp, BudgetCharge)] {
        if let Method::Simulated(simulation) = &self.method { &simulation.other_charges } else { &[] }
    }

    /// What becomes of the message.
    pub fn result(&self) -> Prospect {
        match &self.method {
            Method::Simulated(simulation) => simulation.result(&self.customer),
            Method::Assumed { prospect, refusal, .. } => {
                refusal.clone().map_or_else(|| prospect.clone(), Prospect::NotSent)
            }
        }
    }
}
