//! Tests of whole shards. The actors, decision logic, fencing and row encoding are real. The replica, clock and
//! providers are fakes that each test controls.

mod address_index;
mod admission;
mod adoption;
mod attempts;
mod backlog;
mod clock_step;
mod commit;
mod conversion;
mod dead_letters;
mod epochs;
mod erasure;
mod fixture;
mod invariants;
mod kill_switches;
mod limits;
mod parking;
mod queues;
mod replica;
mod standby;
mod stats;
