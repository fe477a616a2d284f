//! The limits of catalogs.

use baton_management::catalogs::changes::{ITEMS_MAX, ItemChange, merge};
use baton_model::value::{EncodedFields, Value};
use baton_ports::record_store::{KeyspaceName, RecordStore};
use baton_storage::engine::fjall::FjallStore;
use baton_storage::records::{item_count_write, item_write};

#[test]
fn all_catalogs_together_have_a_limit() {
    let directory = tempfile::tempdir().unwrap();
    let store = FjallStore::open(directory.path(), 1 << 20).unwrap();
    let rows = store.open(&KeyspaceName::new("system").unwrap()).unwrap();
    for (catalog, count) in
        ["a", "ab", "b", "y", "z"].into_iter().zip([ITEMS_MAX - 1, ITEMS_MAX, ITEMS_MAX, ITEMS_MAX, ITEMS_MAX])
    {
        let catalog = catalog.parse().unwrap();
        let item = item_write(&catalog, &"x".parse().unwrap(), Some(&EncodedFields::default()));
        rows.write(&[item_count_write(&catalog, count), item]).unwrap();
    }
    let put = |id: &str, price: i64| {
        (id.parse().unwrap(), ItemChange::Merge([("price".to_owned(), Value::from(price))].into_iter().collect()))
    };
    let changes = vec![put("1", 1), put("2", 1), put("1", 2), ("1".parse().unwrap(), ItemChange::Remove), put("2", 1)];
    let (_, uploaded) = merge(rows.as_ref(), &"tea".parse().unwrap(), changes).unwrap();
    let reason = "the catalogs have reached their combined limit of 5000000 items: remove some, or fetch items \
                  from a service instead"
        .to_owned();
    assert_eq!((uploaded.count, uploaded.rejected), (1, vec![(1, reason)]));
}
