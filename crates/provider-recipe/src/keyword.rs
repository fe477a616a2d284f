//! The STOP, START and HELP keywords with which people control messages to their phone number.

/// The meaning of a reply that consists of a single keyword.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ReplyKeyword {
    /// Opts out of messages.
    Stop,
    /// Opts back in.
    Start,
    /// Asks who the sender is and how to opt out.
    Help,
}

/// The keywords of the FCC (47 CFR 64.1200) and of Canada's short codes, then those of other languages. `yes` is not an
/// opt-in, because it may answer a question.
#[rustfmt::skip]
const WORDS: [(ReplyKeyword, &[&str]); 3] = [
    (ReplyKeyword::Stop, &[
        "stop", "stopall", "quit", "end", "revoke", "optout", "cancel", "unsubscribe", "unsub", "arret", "arrêt",
        "stopp", "halt", "abmelden", "baja", "alto", "detener", "cancelar", "parar", "sair", "ferma", "afmelden",
        "zatrzymaj", "стоп", "остановить",
    ]),
    (ReplyKeyword::Start, &[
        "start", "unstop", "resume", "nonarret", "nonarrêt", "debut", "début", "anmelden", "alta", "iniciar",
        "aanmelden", "старт",
    ]),
    (ReplyKeyword::Help, &["help", "info", "aide", "hilfe", "ayuda", "ajuda", "aiuto", "hulp", "pomocy", "помощь"]),
];

impl ReplyKeyword {
    /// Parses the whole text as a keyword, ignoring case, spaces and punctuation.
    pub fn parse(text: &str) -> Option<Self> {
        // Combining accents are dropped along with the punctuation.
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
