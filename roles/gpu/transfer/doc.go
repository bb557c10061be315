// Package transfer brings the files of a job to ComfyUI, and what it made to where that is
// kept, with patience for a machine that is away.
//
//	carrier.go  one file, up or down
//	footage.go  large inputs; inputdir.go writes them directly and footagecache.go removes them
//	journal.go  which of them were downloaded, kept across restarts
//	results.go  the files of a node's output, under the user's names
//	workspace.go  the same for a job's workspace, and the files that no node reported
//	proxies.go  their posters and proxies; priority.go decides which come first
package transfer
