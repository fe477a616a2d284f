//! The limits of images.

use baton_management::images::check_capacity;
use baton_storage::records::images::ImageRecord;

#[test]
fn images_are_bounded_in_number_and_total_size() {
    for (count, bytes, fits) in [(1_999, 1, true), (2_000, 1, false), (255, 1 << 20, true), (256, 1 << 20, false)] {
        let image = ImageRecord {
            id: String::new(),
            file_name: String::new(),
            bytes,
            uploaded_at: jiff::Timestamp::UNIX_EPOCH,
        };
        assert_eq!(check_capacity(&vec![image.clone(); count], &image).is_ok(), fits, "{count} of {bytes} bytes");
    }
}
