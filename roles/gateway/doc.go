// Package gateway is what participants open: it serves the stock ComfyUI frontend and
// answers, for each of them, the API of a ComfyUI of their own from the replicated table,
// the blob store and the workers' last known capabilities. It promises that a prompt it
// answered 200 was committed, that identity comes from the sign-in alone, and that no byte
// of one user reaches another. It refuses to run anything itself.
//
//	gateway.go   what it is made of, its start and its end
//	serve.go     one request: headers, who, whose, which route
//	routes.go    the one table of routes
//	landing.go   what needs no sign-in
//	home.go      the page itself, and what it begins with
//	session.go   the same person at another gateway
//	load.go      who goes first when there are too many connections
//
// The rest has rooms of its own, from the request inwards:
//
//	h2            (internal) HTTP/2 connections, served by the same handler
//	web           one request and the ways to answer it
//	login         who asks, the pages to sign in and out; signin proves it
//	adminproxy    the dashboard at this address
//	prompts       what people queue; jobview shows a job as a ComfyUI does
//	apiv2         jobs and files for programs that use Comfy's SDKs
//	krita         what krita's plugin asks beside a ComfyUI's own routes
//	live          what open pages hear
//	desk          participants' pages beside ComfyUI: the desk, the takes, the help
//	seat          what the instructor says to a participant, and their hand
//	looks         the instructor sees somebody's ComfyUI and changes nothing
//	problems      what did not work, for the instructor, and what helps
//	lastwork      what somebody worked on last
//	userdata      settings and documents; templates are the workshop's own workflows
//	takes         what their jobs made, and what they think of it
//	shots         (internal) which workflow a job belongs to, and its name
//	failures      (internal) failed jobs on the desk, with Retry
//	sequence      (internal) which files are one take, and its number; clipinfo describes a file
//	cache         (internal) what is derived from blobs, within a memory limit
//	dailies       takes that are rendered again by night
//	uploads       large files in parts, which go on after a break
//	ownmodels     models that people bring or ask for
//	media         pictures in both directions; quota is how much one person may store
//	capabilities  what the workers can do: nodes, models, scripts
//	assets        files of the page; frontend and wheels fetch and check them
//	certificate   TLS
package gateway
