//! The words by which people stop messages to their number, start them again, or ask who writes.

/// What a reply asks for that is nothing but such a word.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Keyword {
    /// No more messages.
    Stop,
    /// Messages again.
    Start,
    /// Who writes, and how to stop it.
    Help,
}

/// Those of the FCC (47 CFR 64.1200) and of Canada's short codes, then of other languages. `yes` starts nothing: it answers questions.
#[rustfmt::skip]
const WORDS: [(Keyword, &[&str]); 3] = [
    (Keyword::Stop, &[
        "stop", "stopall", "quit", "end", "revoke", "optout", "cancel", "unsubscribe", "unsub", "arret", "arrêt",
        "stopp", "halt", "abmelden", "baja", "alto", "detener", "cancelar", "parar", "sair", "ferma", "afmelden", "zatrzymaj", "стоп", "остановить",
    ]),
    (Keyword::Start, &["start", "unstop", "resume", "nonarret", "nonarrêt", "debut", "début", "anmelden", "alta", "iniciar", "aanmelden", "старт"]),
    (Keyword::Help, &["help", "info", "aide", "hilfe", "ayuda", "ajuda", "aiuto", "hulp", "pomocy", "помощь"]),
];

impl Keyword {
    /// The keyword that a text is. Case, spaces and punctuation do not count.
    pub fn of(text: &str) -> Option<Self> {
        // An accent that comes as a letter of its own is left out with the punctuation.
        let word: String =
            text.chars().filter(|letter| letter.is_alphanumeric()).flat_map(char::to_lowercase).collect();
        WORDS.into_iter().find_map(|(keyword, words)| words.contains(&word.as_str()).then_some(keyword))
    }

    /// Its name in events.
    pub fn name(self) -> &'static str {
        match self {
            Self::Stop => "stop",
            Self::Start => "start",
            Self::Help => "help",
        }
    }
}
