//! Tests that every 64-bit integer is rendered without loss of precision.

use baton_model::value::Value;
use proptest::prelude::*;

use super::{compile, fields, roots_of};

proptest! {
    #[test]
    fn every_digit_is_rendered(number in any::<i64>()) {
        let roots = roots_of(&fields([("id", Value::Int(number))]));
        let cases = ["", "| ceil", "| floor", "| round", "| round: 2", "| plus: 0", "| at_most: 9223372036854775807"];
        for filters in cases {
            let rendered =
                compile(&format!("{{{{ customer.id {filters} }}}}")).unwrap().render(&roots, &|_| None, None);
            prop_assert_eq!(rendered, Ok(number.to_string()), "{}", filters);
        }
    }
}
