//! A small HTTP server, for operators: the admin commands and the pages of metrics.
//!
//! Each connection has a thread, and there are few of them. If all are taken, the server ends the
//! connection whose client has let it wait for the longest time. So slow and silent clients cost
//! nobody else anything. The head of a request, the time for each part, and the memory of answers
//! that nobody takes are limited. A body is read only if the [`Service`] asks for it.
//!
//! To serve something, implement [`Service`] and give it to [`HttpServer::start`].

mod body;
mod client_socket;
mod connection;
mod head;
mod open_sockets;
mod request;
mod response;
mod server;
mod service;
mod target;
#[cfg(test)]
mod tests;

#[cfg(any(test, feature = "testing"))]
pub use connection::serve_one;
pub use request::Request;
pub use response::{Content, Response, refuse_method};
pub use server::{HttpServer, HttpSettings};
pub use service::Service;
