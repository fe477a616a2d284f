//! Whether a person may be contacted, and whether each message reaches the person that it was for. Judged by what
//! providers receive.

mod addresses;
mod app_preferences;
mod combinations;
mod earlier_opt_outs;
mod erasure;
mod fan_outs;
mod fixture;
mod guests;
mod isolation;
mod one_copy;
mod opt_outs;
mod own_address;
mod restores;
mod services;
mod shared_addresses;
mod spelling;
mod splits;
mod subscribers;
mod way_out;
