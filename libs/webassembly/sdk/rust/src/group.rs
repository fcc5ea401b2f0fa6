use crate::{check, length, sys, Endpoint};
use std::io::Result;

const DATA_BYTES_MOST: usize = 65_536;

#[derive(Debug, PartialEq, Eq)]
pub enum Event {
    Message {
        from: Endpoint,
        data: Vec<u8>,
    },
    /// Members come oldest first.
    View {
        view: i32,
        members: Vec<Endpoint>,
    },
    /// To be answered by [`Group::give_state`] before the next event is acted on.
    StateWanted {
        view: i32,
    },
    State(Vec<u8>),
}

/// Membership of a process group, until it is dropped. All members receive the same events in the same order.
pub struct Group<'a> {
    name: &'a str,
    room: Vec<u8>,
}

impl<'a> Group<'a> {
    /// `with_state`: the first event is the state of an older member, if there is one.
    pub fn join(name: &'a str, with_state: bool) -> Result<Self> {
        check(unsafe { sys::group_join(name.as_ptr(), length(name), with_state.into()) })?;
        Ok(Self {
            name,
            room: vec![0; DATA_BYTES_MOST],
        })
    }

    /// To all members, the caller too. `WouldBlock`: it has to receive first.
    pub fn send(&self, data: &[u8]) -> Result<()> {
        check(unsafe {
            sys::group_send(
                self.name.as_ptr(),
                length(self.name),
                data.as_ptr(),
                length(data),
                0,
            )
        })
        .map(drop)
    }

    pub fn receive(&mut self) -> Result<Event> {
        let mut header = [0; 3];
        let (name, room) = (self.name, self.room.as_mut_ptr());
        let size = check(unsafe {
            sys::group_receive(
                name.as_ptr(),
                length(name),
                &mut header,
                room,
                DATA_BYTES_MOST as i32,
                0,
            )
        })?;
        let data = &self.room[..size as usize];
        let endpoint = |bytes: &[u8]| Endpoint::from_le_bytes(bytes.try_into().unwrap());
        Ok(match header {
            [1, from, _] => Event::Message {
                from,
                data: data.to_vec(),
            },
            [2, _, view] => Event::View {
                view,
                members: data.chunks_exact(4).map(endpoint).collect(),
            },
            [3, _, view] => Event::StateWanted { view },
            _ => Event::State(data.to_vec()),
        })
    }

    pub fn give_state(&self, view: i32, state: &[u8]) -> Result<()> {
        check(unsafe {
            sys::group_state(
                self.name.as_ptr(),
                length(self.name),
                view,
                state.as_ptr(),
                length(state),
            )
        })
        .map(drop)
    }
}

impl Drop for Group<'_> {
    fn drop(&mut self) {
        unsafe { sys::group_leave(self.name.as_ptr(), length(self.name)) };
    }
}
