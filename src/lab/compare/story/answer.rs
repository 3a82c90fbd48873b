//! The replies to `cli` as text. Zxids, times and ports are left out, because they differ between runs.

use super::request::Call;
use crate::client::{ClientError, Reply};
use crate::compare::script::Request;
use crate::proto::messages::{
    CreateResponse, ErrorResponse, GetAclResponse, GetAllChildrenNumberResponse,
    GetChildren2Response, GetChildrenResponse, GetDataResponse, GetEphemeralsResponse,
    WhoAmIResponse,
};
use crate::proto::multi::{MultiResponse, MultiResult};
use crate::proto::{Acl, Code, Stat};
use crate::shell::words::permissions;

pub(super) const OK: &str = "OK";

/// A refusal is an error with its code.
pub(super) fn of(call: &Call, reply: &Reply) -> Result<String, ClientError> {
    ClientError::check(reply.header.err)?;
    let with_stat = |text: String, stat: Stat| match call.shows_stat {
        true => format!("{text}\n{}", of_stat(stat)),
        false => text,
    };
    Ok(match call.request {
        Request::Create(_) | Request::CreateContainer(_) | Request::CreateTtl(_) => {
            format!("Created {}", reply.decode::<CreateResponse>()?.path)
        }
        Request::SetData(_) | Request::SetAcl(_) => with_stat(OK.into(), reply.decode()?),
        Request::GetData(_) => {
            let GetDataResponse { data, stat } = reply.decode()?;
            let data = data.map_or("null".into(), |it| String::from_utf8_lossy(&it).into_owned());
            if call.shows_members { roles_in(&data) } else { with_stat(data, stat) }
        }
        Request::GetChildren(_) => list(reply.decode::<GetChildrenResponse>()?.children),
        Request::GetChildren2(_) => {
            let GetChildren2Response { children, stat } = reply.decode()?;
            with_stat(list(children), stat)
        }
        Request::Exists(_) => of_stat(reply.decode()?),
        Request::GetAcl(_) => {
            let GetAclResponse { acl, stat } = reply.decode()?;
            with_stat(of_acl(&acl), stat)
        }
        Request::GetAllChildrenNumber(_) => {
            reply.decode::<GetAllChildrenNumberResponse>()?.total_number.to_string()
        }
        Request::GetEphemerals(_) => list(reply.decode::<GetEphemeralsResponse>()?.ephemerals),
        Request::WhoAmI => {
            let identities = reply.decode::<WhoAmIResponse>()?.client_info;
            list(identities.iter().map(|it| format!("{}:{}", it.auth_scheme, it.user)).collect())
        }
        Request::AddWatch(_) => {
            ClientError::check(reply.decode::<ErrorResponse>()?.err).map(|()| OK.into())?
        }
        Request::Multi(_) => of_multi(&reply.decode::<MultiResponse>()?.results),
        _ => OK.into(),
    })
}

/// Sorted, as in `[a, b]`.
pub(super) fn list(mut names: Vec<String>) -> String {
    names.sort();
    format!("[{}]", names.join(", "))
}

/// The answers to a range, as in `19 OK, 1 NODEEXISTS`.
pub(super) fn summary(answers: Vec<String>) -> String {
    if let [only] = answers.as_slice() {
        return only.clone();
    }
    let answers =
        Vec::from_iter(answers.iter().map(|it| if it.starts_with("Created /") { OK } else { it }));
    let runs = answers.chunk_by(|one, next| one == next);
    Vec::from_iter(runs.filter_map(|run| Some(format!("{} {}", run.len(), run.first()?))))
        .join(", ")
}

fn of_stat(Stat { version, cversion, aversion, data_length, num_children, .. }: Stat) -> String {
    format!(
        "dataVersion={version} cversion={cversion} aclVersion={aversion} \
         dataLength={data_length} numChildren={num_children}"
    )
}

/// As `setAcl` takes it.
fn of_acl(acl: &[Acl]) -> String {
    let entry = |it: &Acl| format!("{}:{}:{}", &*it.id.scheme, &*it.id.id, permissions(it));
    Vec::from_iter(acl.iter().map(entry)).join(",")
}

fn of_multi(results: &[MultiResult]) -> String {
    let mut answers = Vec::new();
    for (result, number) in results.iter().zip(1..) {
        answers.push(match result {
            MultiResult::Error(code) if *code != Code::Ok => {
                return format!("{} in part {number}", code.name());
            }
            MultiResult::Create { path } | MultiResult::Create2 { path, .. } => {
                format!("Created {path}")
            }
            _ => OK.into(),
        });
    }
    answers.join(", ")
}

fn roles_in(config: &str) -> String {
    let role = |line: &str| {
        let (id, address) = line.strip_prefix("server.")?.split_once('=')?;
        Some(format!("{id} {}", if address.contains(":observer") { "observer" } else { "voter" }))
    };
    Vec::from_iter(config.lines().filter_map(role)).join(", ")
}
