// Package prompts serves ComfyUI's routes for the queue and its history, and explains why jobs are
// waiting. Users only ever see their own jobs. Package submit validates and queues new ones.
package prompts
