//! How a customer's journeys share the *places* for pending messages, and likewise those for marketing enrolments.
//!
//! A journey may take a place only while it holds fewer than are still free. It therefore leaves about half of them to
//! other journeys. A *reserve* of further places is for transactional journeys, so that notifications never block a
//! login code.

use baton_model::format::DataFormat;
use baton_model::send::Category;

/// The places that all journeys share.
const PLACES: usize = 200;

/// The further places of transactional journeys.
const RESERVE: usize = 100;

/// Whether a journey of this category may take another place. `total` places are taken, and `own` of them by it.
pub fn has_place(category: Category, total: usize, own: usize, format: DataFormat) -> bool {
    let is_transactional = category == Category::Transactional;
    if format < DataFormat::QUEUED_ENROLMENTS {
        // Any journey could take the first half of the places, and the second half was the reserve.
        return total < PLACES / 2 || (is_transactional && own + total < PLACES);
    }
    own + total < PLACES + if is_transactional { RESERVE } else { 0 }
}
