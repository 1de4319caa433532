use std::{env, error::Error, time::Duration};

use redis::{Client, Commands, Connection, ConnectionLike};
use tiny_http::{Method, Request, Response, Server};

type Outcome<T> = Result<T, Box<dyn Error>>;

/// A pool of one connection, which is replaced once it reports that it is closed.
fn borrow(pool: &mut Option<Connection>) -> Outcome<&mut Connection> {
    if !pool.as_ref().is_some_and(|connection| connection.is_open()) {
        let connection = Client::open(env::var("REDIS_URL")?)?.get_connection()?;
        connection.set_read_timeout(Some(Duration::from_secs(2)))?;
        *pool = Some(connection);
    }
    Ok(pool.as_mut().unwrap())
}

fn answer(request: &mut Request, pool: &mut Option<Connection>) -> Outcome<String> {
    let id = request.url().trim_start_matches("/orders/").to_owned();
    if *request.method() == Method::Get {
        let cents: i64 = borrow(pool)?.hget("orders", id)?;
        return Ok(cents.to_string());
    }
    let mut cents = String::new();
    request.as_reader().read_to_string(&mut cents)?;
    cents.retain(|character| character.is_ascii_digit());
    let () = borrow(pool)?.hset("orders", id, cents)?;
    Ok(String::new())
}

fn main() {
    let host = env::var("BIND").unwrap_or("0.0.0.0".into());
    let port = env::var("LISTEN").unwrap_or("8000".into());
    let mut pool = None;
    for mut request in Server::http(format!("{host}:{port}")).unwrap().incoming_requests() {
        let reply = match answer(&mut request, &mut pool) {
            Ok(text) => Response::from_string(text),
            Err(error) => Response::from_string(error.to_string()).with_status_code(500),
        };
        request.respond(reply).ok();
    }
}
