// Package prompts is what people queue and what became of it, as their own ComfyUI shows
// it. It promises that a prompt which was answered 200 is committed, and that tokens that
// came with it stand in no file and no log. It refuses to run anything, and to show
// anybody's job to anybody else.
//
//	prompt.go    POST /prompt: does it fit, whose files does it need
//	refused.go   why it was not queued, as pages show it
//	queue.go     GET and POST /queue, /interrupt
//	history.go   /history, and a job queued again
//	jobslist.go  /api/jobs, which newer pages ask for
//	waiting.go   why nothing begins yet, and when it will
//	word.go      what a ComfyUI refuses at once, in the answer
//	secrets.go   tokens that came with a job, in memory alone
//	paid.go      the credentials with which a user repeats a job that has paid nodes
//	batch.go     checks for several jobs from the Film page, before any is queued
//	fingerprint.go  recognises a job that repeats another
package prompts
