// Package jobview shows a job of the table as a ComfyUI shows it: its place in the queue
// or its entry in the history, and the message with which it ended. It promises the
// user's own prompt to the byte. It refuses to know who asks.
package jobview
