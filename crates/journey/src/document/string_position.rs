//! Maps a position within a string field to a position in the file. Template errors know only the former.

use crate::document::Document;
use crate::text::SourcePosition;
use crate::text::node::YamlNode;
use crate::text::path::{DocumentPath, PathSegment};

impl Document {
    /// Returns the file position of a 1-based line and column within a string field, such as `text` or
    /// `languages.de.text`. If the line does not appear verbatim in the file, because of folding or escape sequences,
    /// returns the start of the string as `Err`.
    pub fn position_in_file(&self, field: &str, line: usize, column: usize) -> Result<SourcePosition, SourcePosition> {
        // Line 0 denotes an email block, which has no source lines of its own.
        if line == 0 {
            return Ok(self.tree.locate(&DocumentPath::root().join(field)));
        }
        let Some(value) = self.value(field) else { return Err(self.tree.at) };
        self.exact_position(field, line, column).ok_or(value.at)
    }

    fn value(&self, path: &str) -> Option<&YamlNode> {
        DocumentPath::root().join(path).parts().try_fold(&self.tree, |node, part| match part {
            PathSegment::Field(name) => node.get(name),
            // A single string is shorthand for a list with one item.
            PathSegment::Item(0) if node.as_str().is_some() => Some(node),
            PathSegment::Item(index) => node.items().get(index),
        })
    }

    fn exact_position(&self, field: &str, line: usize, column: usize) -> Option<SourcePosition> {
        let value = self.value(field)?;
        let text = value.as_str()?.split('\n').nth(line.checked_sub(1)?)?.trim_end();
        let source = self.part_of.as_ref().map_or(&self.source, |origin| &origin.source);
        let written = |line: u32| source.text.lines().nth(line.checked_sub(source.first_line)? as usize);
        let before = value.at.column as usize - 1;
        let opening: String = written(value.at.line)?.chars().skip(before).collect();
        // A block scalar starts on the line after its indicator. Other strings start on the line of the value.
        let is_block = opening.starts_with(['|', '>']);
        let at = value.at.line + u32::try_from(line).ok()? - u32::from(!is_block);
        let skipped = if at == value.at.line { before } else { 0 };
        let rest: String = written(at)?.chars().skip(skipped).collect();
        let start = rest.find(text).filter(|_| !text.is_empty())?;
        let column = skipped + rest[..start].chars().count() + column;
        Some(SourcePosition { line: at, column: u32::try_from(column).ok()? })
    }
}

#[cfg(test)]
mod tests {
    //! Tests each style of YAML string.

    use crate::parse::parse_all;
    use crate::text::SourceText;

    #[test]
    fn positions_in_strings_map_to_positions_in_the_file() {
        let text = "# a comment\n---\nkind: Template\nid: hello\nsubject: \"Hi {{ x }}\"\n\
            text: |\n  One\n  é {{ y }}\nhtml: \"a\\nb\"\nlanguages:\n  de: {text: Hallo}\n\
            held: {name: a, language: de, parameters: [ab, 'ab']}\n";
        let documents = parse_all(&[SourceText::new("a.yaml", text)]).unwrap();
        let locate = |field, line, column| match documents[0].position_in_file(field, line, column) {
            Ok(at) => format!("{at}"),
            Err(at) => format!("from {at}"),
        };
        assert_eq!(locate("subject", 1, 4), "5:14");
        assert_eq!(locate("text", 2, 3), "8:5");
        assert_eq!(locate("html", 2, 1), "from 9:7");
        assert_eq!(locate("languages.de.text", 1, 2), "11:15");
        assert_eq!(locate("held.parameters[1]", 1, 2), "12:50");
    }
}
