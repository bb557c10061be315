// Package agent assembles and runs one machine of the workshop. The roles' own logic is elsewhere.
//
// [New] calls these stages in order:
//
//	openStorage      locks the state folder
//	startSite        serves this machine's own site, which reports the progress of the start
//	joinNetwork      joins the tailnet
//	openCluster      opens the file store and the replicated log
//	buildServices    builds sign-in, models, renting, the dashboard's view and the commands
//	startNode        builds the admin API, and starts answering other machines
//	startRoles       starts the gateway, the GPUs and backups
//	startMonitoring  starts health checks and metrics, and opens the dashboard
//
// Each stage returns a finished value that embeds the previous one, so a method can only use what
// its receiver's stage has already built. The site and the node take requests before the roles
// start, so they look a role up in the roles type, and handle its absence.
//
// [Agent.Run] waits until its context ends, the machine leaves, or a part fails. It then stops the
// parts in reverse order, within the grace period. A slow or dead ComfyUI never stops the agent.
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
