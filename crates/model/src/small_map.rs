//! A memory-efficient map for the small collections in a customer's state.
//!
//! A node keeps millions of these maps. A sorted vector takes a fifth of the memory of a B-tree, whose smallest node
//! has room for eleven entries. An insertion shifts all later entries, so the map suits a few thousand entries at most.

/// A map over a sorted vector.
pub type SmallMap<K, V> = litemap::LiteMap<K, V>;

/// Inserts without reserving room for further entries, and returns the replaced value. An ordinary insert reserves room
/// for four.
pub fn insert_exact<K: Ord, V>(map: &mut SmallMap<K, V>, key: K, value: V) -> Option<V> {
    if !map.contains_key(&key) {
        let mut entries = std::mem::take(map).into_tuple_vec();
        entries.reserve_exact(1);
        *map = SmallMap::from_sorted_store_unchecked(entries);
    }
    map.insert(key, value)
}
