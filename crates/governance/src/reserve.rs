//! The *reserve*: room above a per-customer limit that only transactional journeys can use, so that waiting
//! notifications never block a login code. It is as large as the limit itself.

/// Whether a transactional journey may take a place in the reserve. The customer has `total` enrolments or messages,
/// and `own` of them belong to that journey.
///
/// A journey must hold fewer places than are still free. It therefore leaves about half of them to other journeys.
pub fn fits_reserve(limit: usize, total: usize, own: usize) -> bool {
    own < (2 * limit).saturating_sub(total)
}
