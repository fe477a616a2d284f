//! Predicts the outcome of one customer's message if no further event arrives. Nothing is stored.
//!
//! The caller acts as the sender: it takes each attempt, renders and checks it, and reports how it would end.

mod simulation;

use std::sync::Arc;

use baton_governance::AttemptOutcome;
use baton_journey::journey::Journey;
use baton_journey::schedule::ScheduleKind;
use baton_model::budget::BudgetCharge;
use baton_model::text_id::StepId;
use jiff::Timestamp;

use self::simulation::ForecastSimulation;
use super::Customer;
use super::prediction::PredictedOutcome;
use crate::{CustomerCommand, DecisionEnvironment, DeliveryPermit};

/// A forecast in progress, on a copy of the customer.
#[derive(Debug)]
pub struct CustomerForecast {
    customer: Customer,
    method: ForecastMethod,
}

/// How the outcome is predicted.
#[derive(Debug)]
enum ForecastMethod {
    /// The time of the entry is known, so the real decisions are made up to then and beyond.
    Simulated(ForecastSimulation),
    /// The customer is assumed to reach the step now, without an event. Each channel has an attempt.
    Assumed { predicted: PredictedOutcome, attempts: Vec<DeliveryPermit>, refusal: Option<String> },
}

impl CustomerForecast {
    /// Begins the forecast for a message step, or else for the first message that the customer reaches. All events must
    /// be in memory.
    pub fn new(
        mut customer: Customer,
        journey: &Arc<Journey>,
        step: Option<&StepId>,
        environment: &DecisionEnvironment<'_>,
    ) -> Self {
        let assumed = step.or_else(|| Some(journey.messages().next()?.0)).and_then(|id| journey.find(id));
        let method = if let Some((_, step)) = assumed.filter(|_| !Self::is_simulated(journey)) {
            customer.apply(CustomerCommand::Adopt, environment);
            let predicted = customer.predict_outcome(journey, step, environment);
            let is_sent = matches!(predicted, PredictedOutcome::Sent | PredictedOutcome::Deferred(_));
            let attempts = if is_sent { customer.preview_permits(journey, step, environment) } else { Vec::new() };
            ForecastMethod::Assumed { predicted, attempts, refusal: None }
        } else {
            ForecastMethod::Simulated(ForecastSimulation::new(&mut customer, journey, step, environment))
        };
        Self { customer, method }
    }

    /// Whether forecasts of a journey run up to its send time. Otherwise their attempts lack the values of an event.
    pub fn is_simulated(journey: &Journey) -> bool {
        journey.entry.schedule.as_ref().is_some_and(|schedule| !matches!(schedule.kind, ScheduleKind::CustomerDate(_)))
    }

    /// The customer at the point that the forecast has reached.
    pub fn customer(&self) -> &Customer {
        &self.customer
    }

    /// The next attempt, which the caller must [settle](Self::settle). `None` once the [result](Self::result) is known.
    pub fn next_attempt(&mut self, environment: &DecisionEnvironment<'_>) -> Option<DeliveryPermit> {
        match &mut self.method {
            ForecastMethod::Simulated(simulation) => simulation.next_attempt(&mut self.customer, environment),
            ForecastMethod::Assumed { attempts, .. } => {
                attempts.first().map(|first| DeliveryPermit { lacks_items: false, ..first.clone() })
            }
        }
    }

    /// Whether the last attempt is of another message, which matters only for caps, gaps and the budget.
    pub fn is_at_other_message(&self) -> bool {
        matches!(&self.method, ForecastMethod::Simulated(simulation) if !simulation.is_observing)
    }

    /// Applies the outcome of the last attempt.
    pub fn settle(&mut self, attempt: &DeliveryPermit, outcome: AttemptOutcome, environment: &DecisionEnvironment<'_>) {
        match &mut self.method {
            ForecastMethod::Simulated(simulation) => {
                simulation.settle(&mut self.customer, attempt, outcome, environment);
            }
            ForecastMethod::Assumed { attempts, refusal, .. } => match outcome {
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
        if let ForecastMethod::Simulated(simulation) = &self.method { &simulation.other_charges } else { &[] }
    }

    /// Returns the predicted outcome of the message.
    pub fn result(&self) -> PredictedOutcome {
        match &self.method {
            ForecastMethod::Simulated(simulation) => simulation.result(&self.customer),
            ForecastMethod::Assumed { predicted, refusal, .. } => {
                refusal.clone().map_or_else(|| predicted.clone(), PredictedOutcome::NotSent)
            }
        }
    }
}
