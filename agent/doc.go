// Package agent is one node of the workshop, wired: New builds everything that
// its roles need, Run lets it work until ctx ends and then takes it down in
// reverse order, each step named and bounded. It promises that a node which
// cannot start says so in one sentence with the cure, and that a ComfyUI that
// is slow or dead never ends it. It refuses to hold any logic of a role.
//
// Read agent.go first. Of what a node is made of, these are packages of their own:
//
//	config      what can be set                    node        this machine's part in the cluster
//	life        start, health, end                 membership  members of the log, votes, levels
//	site        its own web server                 reports     what nodes say of themselves
//	admin       what commands may ask              gpus        this machine's ComfyUIs
//	dashboard   what the instructor sees and does  attention   what to look at first
//	backups     made, kept and brought back        importv1    what people had in the predecessor
//	accounts    people named in its settings       sitename    by which names a node is asked
//	pictures    what people make, for who teaches  held        who has paused somebody's jobs
//	roster      people, and their sign-in cards
//	handouts    workflows for the class, lessons   looks       their ComfyUIs, to be seen
//	invite      the script for a blank machine     operator    software, rehearsal, timetable, money
//	doctor      what is wrong, and the cure        notify      messages for who is not looking
//
// What is here joins them:
//
//	agent.go    New, Run and the end             roles.go    what it was started to do
//	gateway.go     where browsers come in; TLS      live.go     what the gateway shows of this node
//	signing.go  who signs in                     shelves.go  wheels that pages can do without
//	checks.go   what ready means                 disk.go     how full, and when it will be
//	allowed.go  what one person may take         metrics.go  figures for Prometheus
//	logger.go   the log                          sparse.go   lines that repeat themselves
//	welcome.go  where to go, said at the start   apart.go    what else this binary is
//	fulldisk.go startup on a full disk           uploadshare.go  upload limits when space is low
//
// From a browser to a GPU:
//
//	browser --> door (gateway) --+            +-- site <-- dashboard, CLI
//	              |  ^           |            |
//	              |  |events     v            v
//	              |  +------ peer.Links   view, api
//	              v              ^            |
//	        peer.Proposals       |            |
//	         |         |         |            |
//	 to the leader     v         |            v
//	  elsewhere   consensus.Log --> state.Machine (tables) <-- reads of everyone
//	         |                   |
//	         v                   |
//	    queue.Scheduler --claim--> gpu.Worker --HTTP, WebSocket--> ComfyUI / sketch
//	              (policy)       |   (on any node: peer.Work)
//	                             +--> copies.Depot, copies.Mirror: blobs at gateways
package agent
