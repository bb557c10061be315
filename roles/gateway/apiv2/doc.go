// Package apiv2 is the Comfy API v2 of one participant: what Comfy's own SDKs speak, on the
// tables that all else stands on. It promises that a job or a file is the same here and in
// the person's page. It refuses what no SDK needs of a workshop: labels of jobs, webhooks,
// and bytes that are found by their hash.
//
//	jobs.go    queue a workflow, see and cancel jobs    job.go     a job as it is told
//	events.go  a running job, live                      assets.go  files, up and down
//	refs.go    files that a workflow names
package apiv2
