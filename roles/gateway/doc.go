// Package gateway is what participants open: it serves the stock ComfyUI frontend and
// answers, for each of them, the API of a ComfyUI of their own from the replicated table,
// the blob store and the workers' last known capabilities. It promises that a prompt it
// answered 200 was committed, that identity comes from the sign-in alone, and that no byte
// of one user reaches another. It refuses to run anything itself.
//
// [New] builds a core of shared services, then three parts. Each has its own file, lists its own
// routes, and uses only those before it:
//
//	core      templates, node definitions, documents, files, job submission and takes
//	films     Film, Cut and Uploads: shots, new takes, renders and exports
//	class     signing in, messages, sharing and the dashboard
//	comfyui   ComfyUI's page, HTTP API and WebSocket
//
// Every request starts at Gateway.serve. The folders under internal are the same three parts, above
// the shared layers base, media and jobs.
package gateway
