//! The commands about permissions: getAcl, setAcl, addauth and whoami.

use super::context::Context;
use super::failure::{CallError, Failure};
use super::nodes::{path, version};
use super::{subtree, texts};
use crate::tools::default_parser::CommandLine;

/// `GetAclCommand`
pub(super) fn get_acl(line: &CommandLine, context: &mut Context<'_>) -> Result<(), Failure> {
    let (acl, stat) = context.zk.acl(path(line))?;
    for entry in &acl {
        context.out.println(format_args!("{}", texts::acl_entry(entry)));
    }
    if line.has_option("s") {
        context.out.print(format_args!("{}", texts::stat(&stat)));
    }
    Ok(())
}

/// `SetAclCommand`
pub(super) fn set_acl(line: &CommandLine, context: &mut Context<'_>) -> Result<(), Failure> {
    let text = line.arg(2);
    let acl = texts::parse_acl(text, |line| context.complain(&line));
    let version = version(line)?;
    if !line.has_option("R") {
        let stat = context.zk.set_acl(path(line), &acl, version)?;
        if line.has_option("s") {
            context.out.print(format_args!("{}", texts::stat(&stat)));
        }
        return Ok(());
    }
    subtree::visit(context.zk, path(line), false, |path| {
        match context.zk.set_acl(path, &acl, version) {
            // Compat: Java goes on, and prints the errors in one line.
            Err(CallError::Keeper(error)) => context.out.print(format_args!("{}", error.message())),
            result => drop(result?),
        }
        Ok(true)
    })
}

/// `AddAuthCommand`
pub(super) fn add_auth(line: &CommandLine, context: &mut Context<'_>) -> Result<(), Failure> {
    context.zk.add_auth_info(path(line), line.args.get(2).map(String::as_bytes));
    Ok(())
}

/// `WhoAmICommand`
pub(super) fn who_am_i(_: &CommandLine, context: &mut Context<'_>) -> Result<(), Failure> {
    let clients = context.zk.who_am_i()?;
    context.out.println(format_args!("Auth scheme: User"));
    for client in &clients {
        context.out.println(format_args!("{}: {}", client.auth_scheme, client.user));
    }
    Ok(())
}
