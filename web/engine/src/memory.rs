//! The WebAssembly exports. Strings are passed through the module's linear memory.
//!
//! The caller writes a request into [`question_buffer`] (exported as `room`), calls
//! [`answer_question`] (`ask`) to get the response length, and reads the response at
//! [`answer_address`] (`told`).
#![allow(unsafe_code, reason = "functions are exported for JavaScript to call")]

use std::cell::RefCell;

thread_local! {
    static QUESTION: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
    static ANSWER: RefCell<String> = const { RefCell::new(String::new()) };
}

/// Allocates a request buffer of `bytes` bytes and returns its address.
#[unsafe(export_name = "room")]
pub extern "C" fn question_buffer(bytes: usize) -> *mut u8 {
    QUESTION.with_borrow_mut(|question| {
        question.clear();
        question.resize(bytes, 0);
        question.as_mut_ptr()
    })
}

/// Handles the request and returns the length of the response in bytes.
#[unsafe(export_name = "ask")]
pub extern "C" fn answer_question() -> usize {
    let question = QUESTION.take();
    let answer = crate::answer(&String::from_utf8_lossy(&question));
    ANSWER.with_borrow_mut(|last| {
        *last = answer;
        last.len()
    })
}

/// Returns the address of the last response.
#[unsafe(export_name = "told")]
pub extern "C" fn answer_address() -> *const u8 {
    ANSWER.with_borrow(|answer| answer.as_ptr())
}
