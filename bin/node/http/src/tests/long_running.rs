//! Everything that outlasts its request, after every way of losing access.

use std::{assert_matches, time::Duration};

use chat::{Action, FileId, Setting, TeamAction, limits::CHUNK_BYTES_MAX};
use engine::{
    genesis::token_hash,
    service::{
        BackupFailed,
        export::{ExportFailed, ExportRequest},
    },
};
use reqwest::Method;
use serde_json::json;
use tokio::time::Instant;

use super::{
    admin::{patch, start_with_owner},
    enrollment_gate::enroll,
    files::upload,
    harness::{Node, PASSWORD, recv_until_close},
};

/// A way in which the session of the owner Bob loses access.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Loss {
    SignedOut,
    SessionRevoked,
    PasswordChanged,
    PasswordReset,
    SecondFactorAdded,
    SecondFactorRequired,
    SealKeyReplaced,
    Suspended,
    Deleted,
    Demoted,
}

const LOSSES: [Loss; 10] = [
    Loss::SignedOut,
    Loss::SessionRevoked,
    Loss::PasswordChanged,
    Loss::PasswordReset,
    Loss::SecondFactorAdded,
    Loss::SecondFactorRequired,
    Loss::SealKeyReplaced,
    Loss::Suspended,
    Loss::Deleted,
    Loss::Demoted,
];

async fn log_in(node: &Node, password: &str) -> String {
    let body = json!({"name": "bob", "password": password});
    let session = node.call(Method::POST, "/v1/login", None, Some(body)).await;
    session.json["token"].as_str().unwrap().to_owned()
}

/// Returns a session in which Bob can look at what is left, unless his account is gone.
async fn lose(node: &Node, loss: Loss, olga: &str, bob: &str) -> Option<String> {
    let other = log_in(node, PASSWORD).await;
    let by_olga = async |body| drop(node.write(olga, "PATCH /v1/admin/users/bob", body).await);
    match loss {
        Loss::SignedOut => assert!(
            node.call(Method::POST, "/v1/logout", Some(bob), None).await.status.is_success()
        ),
        Loss::SessionRevoked => {
            let (_, session, _) =
                node.core.query(|state| state.session(&token_hash(bob), 0)).unwrap();
            node.act(&other, Action::Logout { session }).await;
        }
        Loss::PasswordChanged => {
            let body = json!({"password": PASSWORD, "new_password": PASSWORD});
            node.write(&other, "PUT /v1/me/password", body).await;
        }
        Loss::PasswordReset => {
            let link = node.call(Method::POST, "/v1/admin/users/bob/reset", Some(olga), None).await;
            let body = json!({"token": link.json["token"], "new_password": PASSWORD});
            assert!(
                node.call(Method::POST, "/v1/reset", None, Some(body)).await.status.is_success()
            );
        }
        Loss::SecondFactorAdded => {
            enroll(node, &other).await;
            return Some(other);
        }
        Loss::SecondFactorRequired => {
            enroll(node, olga).await;
            for is_on in [true, false] {
                node.act(olga, Action::Team(TeamAction::Set(Setting::RequireSecondFactor(is_on))))
                    .await;
            }
        }
        Loss::SealKeyReplaced => {
            node.act(olga, Action::Team(TeamAction::DropSecrets { keep: [1; 8] })).await;
        }
        Loss::Suspended => {
            by_olga(json!({"suspended": true})).await;
            by_olga(json!({"suspended": false})).await;
        }
        Loss::Deleted => {
            node.write(&other, "DELETE /v1/me", json!({"password": PASSWORD})).await;
            return None;
        }
        Loss::Demoted => by_olga(json!({"role": "admin"})).await,
    }
    Some(log_in(node, PASSWORD).await)
}

#[tokio::test]
async fn downloads_sockets_and_scheduled_messages_end_with_the_access_behind_them() {
    for loss in LOSSES {
        let (node, olga) = start_with_owner().await;
        let bob = node.register("bob").await;
        patch(&node, "/v1/admin/users/bob", &olga, json!({"role": "owner"})).await;
        let id =
            upload(&node, &bob, "a.bin", vec![7; 5 * CHUNK_BYTES_MAX]).await.json["id"].clone();
        node.write(&bob, "POST /v1/messages", json!({"to": "@olga", "text": "", "files": [id]}))
            .await;
        let at = engine::clock::utc::rfc3339(node.service.clock_us() + chat::limits::DAY_US);
        node.write(&bob, "POST /v1/scheduled", json!({"to": "@olga", "text": "later", "at": at}))
            .await;

        let call = node.service.request_context(Instant::now() + Duration::from_secs(60));
        let caller = call.caller(token_hash(&bob)).await.unwrap();
        let backup = call.backup(caller, true).await.unwrap();
        let export = call.resolve_export(caller, &ExportRequest::default()).await.unwrap();
        let export = call.export_team(caller, export).await.unwrap();
        let file = FileId(id.as_str().unwrap().parse().unwrap());
        let mut download = call.download(caller, file, 0..5 * CHUNK_BYTES_MAX as u64).unwrap();
        download.next().await.unwrap().unwrap();
        let (mut socket, _) = node.follow(&bob, None).await;

        let remaining = lose(&node, loss, &olga, &bob).await;
        let written = backup.write(|_chunk| Err(()));
        assert_matches!(written, Err(BackupFailed::Access(_)), "{loss:?}: {written:?}");
        let exported = export.write(|_chunk| panic!("{loss:?}: the export continues"));
        assert_matches!(exported, Err(ExportFailed::Access(_)), "{loss:?}: {exported:?}");
        assert_eq!(download.next().await.is_ok(), loss == Loss::Demoted, "{loss:?}");
        if loss != Loss::Demoted {
            node.call(
                Method::POST,
                "/v1/messages",
                Some(&olga),
                Some(json!({"to": "@bob", "text": "secret"})),
            )
            .await;
            let (frames, _) = recv_until_close(&mut socket).await;
            assert!(!json!(frames).to_string().contains("secret"), "{loss:?}: {frames:?}");
        }
        let is_pending = matches!(loss, Loss::SignedOut | Loss::Demoted);
        assert_eq!(
            node.core.query(|state| state.pending_messages().len()),
            usize::from(is_pending),
            "{loss:?}"
        );
        if let Some(bob) = remaining {
            let state = &node.get("/v1/scheduled", &bob).await.json["items"][0]["state"];
            assert_eq!(state, if is_pending { "pending" } else { "held" }, "{loss:?}");
        }
    }
}
