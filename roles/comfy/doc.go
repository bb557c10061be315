// Package comfy holds the bodies of ComfyUI's HTTP calls, as a server answers them and
// as a client sends them. It refuses to know about users, jobs or nodes of the workshop:
// those who serve or drive a ComfyUI (gateway, gpu, sketch) bring that themselves.
//
//	prompt.go       POST /prompt, both ways; errors.go its 400
//	history.go      queue, history; jobs.go the newer list
//	files.go        outputs and uploads; held.go those that a program beside ComfyUI has
//	systemstats.go  how a server and its GPUs are
//	packed.go       bodies at rest
//
// What else is known of ComfyUI is in packages of their own:
//
//	events      what comes over the socket
//	workflow    graphs of nodes, and what classes of node there are
//	validation  what can be refused before a server has seen it
//	private     which names lead to other people's files
//	inventory   all that a ComfyUI has to offer, and one made of many machines'
//	client      the calls themselves
//	rawjson     JSON that keeps its bytes
package comfy
