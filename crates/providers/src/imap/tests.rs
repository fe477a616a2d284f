//! Tests against a scripted IMAP server, for what Dovecot never does. `tests/external` has those with Dovecot.

use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, DuplexStream, duplex};

use super::*;

/// Logs in at a server that expects these commands, and sends these untagged responses.
async fn session(script: Vec<(&'static str, String)>) -> Session<DuplexStream> {
    let (client, server) = duplex(1_024);
    tokio::spawn(async move {
        let mut server = BufReader::new(server);
        for (expected, response) in [(r#"LOGIN "a" "b""#, String::new())].into_iter().chain(script) {
            let mut line = String::new();
            server.read_line(&mut line).await.unwrap();
            let (tag, command) = line.trim_end().split_once(' ').unwrap();
            assert_eq!(command, expected);
            server.write_all(format!("{response}{tag} OK done\r\n").as_bytes()).await.unwrap();
        }
    });
    Client::new(client).login("a", "b").await.map_err(|(error, _)| error).unwrap()
}

#[tokio::test]
async fn the_last_uid_is_found_without_uidnext() {
    for (emails, uid_next, search, expected) in [
        (2, "* OK [UIDNEXT 9] Ok\r\n", "", Some(8)),
        (2, "", "* SEARCH 7\r\n", Some(7)),
        (0, "", "", Some(0)),
        // The reader would take all emails for new ones if a failed search counted as an empty folder.
        (2, "", "", None),
    ] {
        let folder = format!("* {emails} EXISTS\r\n* OK [UIDVALIDITY 5] Ok\r\n{uid_next}");
        let mut session = session(vec![(r#"EXAMINE "INBOX""#, folder), ("UID SEARCH UID *", search.to_owned())]).await;
        let expected = expected.map(|last_uid| FolderState { uid_validity: 5, last_uid, emails });
        assert_eq!(examine(&mut session, "INBOX").await.ok(), expected);
    }
}

#[tokio::test]
async fn the_name_of_a_folder_is_encoded() {
    for (name, command) in [
        ("Rückläufer", r#"EXAMINE "R&APw-ckl&AOQ-ufer""#),
        ("Q&A", r#"EXAMINE "Q&-A""#),
        // The example of RFC 3501.
        ("~peter/mail/台北/日本語", r#"EXAMINE "~peter/mail/&U,BTFw-/&ZeVnLIqe-""#),
        ("🍰&", r#"EXAMINE "&2DzfcA-&-""#),
    ] {
        let mut session = session(vec![(command, "* OK [UIDVALIDITY 5] Ok\r\n".to_owned())]).await;
        assert!(examine(&mut session, name).await.is_ok(), "{name}");
    }
}
