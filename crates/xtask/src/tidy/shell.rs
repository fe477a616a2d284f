//! Splits shell text into commands and words. It knows just enough syntax to handle quotes, comments and separators.

pub struct ShellCommand {
    /// The line on which the command begins, counted from 0.
    pub line: usize,
    pub words: Vec<String>,
}

/// The commands of `text`, also those of pipes, lists and `$(…)` outside of quotes. A `|` within a word stands for
/// alternatives, as in `baton customer pause|resume`.
pub fn commands(text: &str) -> Vec<ShellCommand> {
    let mut reader = ShellLexer { rest: text, ..ShellLexer::default() };
    while let Some(letter) = reader.take() {
        reader.read(letter);
    }
    reader.end_command();
    reader.commands
}

#[derive(Default)]
struct ShellLexer<'a> {
    rest: &'a str,
    line: usize,
    commands: Vec<ShellCommand>,
    words: Vec<String>,
    /// The line on which the first of `words` begins.
    start_line: usize,
    /// The word that is being read; quotes may leave it empty.
    word: Option<String>,
    /// The delimiter of a pending here-document.
    here_document: Option<String>,
}

impl ShellLexer<'_> {
    fn take(&mut self) -> Option<char> {
        let letter = self.rest.chars().next()?;
        self.rest = &self.rest[letter.len_utf8()..];
        self.line += usize::from(letter == '\n');
        Some(letter)
    }

    fn read(&mut self, letter: char) {
        match letter {
            '\n' => {
                self.end_command();
                self.skip_here_document();
            }
            ' ' | '\t' | '\r' => self.end_word(),
            '\'' | '"' => self.read_quoted(letter),
            '\\' => match self.take() {
                Some('\n') | None => self.end_word(),
                Some(escaped) => self.word().push(escaped),
            },
            ';' | '(' | ')' => self.end_command(),
            '|' | '&' if self.word.is_none() || self.rest.starts_with(char::is_whitespace) => self.end_command(),
            '#' if self.word.is_none() => {
                let end = self.rest.find('\n').unwrap_or(self.rest.len());
                self.rest = &self.rest[end..];
            }
            _ => self.word().push(letter),
        }
    }

    /// The word that is being read, or a new one.
    fn word(&mut self) -> &mut String {
        if self.words.is_empty() && self.word.is_none() {
            self.start_line = self.line;
        }
        self.word.get_or_insert_default()
    }

    /// Reads up to the closing quote, or to the end of the text.
    fn read_quoted(&mut self, quote: char) {
        self.word();
        while let Some(letter) = self.take().filter(|letter| *letter != quote) {
            let is_escape = quote == '"' && letter == '\\';
            let letter = if is_escape { self.take() } else { Some(letter) };
            self.word().extend(letter);
        }
    }

    fn end_word(&mut self) {
        let Some(word) = self.word.take() else { return };
        if let Some(end) = word.strip_prefix("<<").filter(|end| !end.is_empty()) {
            self.here_document = Some(end.trim_start_matches('-').to_owned());
        }
        self.words.push(word);
    }

    fn end_command(&mut self) {
        self.end_word();
        if !self.words.is_empty() {
            self.commands.push(ShellCommand { line: self.start_line, words: std::mem::take(&mut self.words) });
        }
    }

    fn skip_here_document(&mut self) {
        let Some(end) = self.here_document.take() else { return };
        while !self.rest.is_empty() {
            let (line, rest) = self.rest.split_once('\n').unwrap_or((self.rest, ""));
            self.rest = rest;
            self.line += 1;
            if line.trim() == end {
                return;
            }
        }
    }
}
