// Package sandbox runs a program that nobody vouches for, as a ComfyUI is: it
// does what custom nodes and workflows say. It promises that nothing of the
// program stays, neither when it ends nor when this agent does, however that
// comes about; that it gets nothing of ours, no open file and no secret of the
// environment; and, where this agent may, that it has an OS user of its own, so
// that it can read, change and end nobody else's things. It can say whose program
// listens at a port (ports.go). With an Access, Landlock limits the files that the
// program can open. Only Config.Offline restricts the network.
//
//	agent --pipe--> guard --------> program ---> whatever it starts,
//	sandbox.go      guard.go           |         in sessions of its own if it likes
//	                  |                |
//	                  |  its own user (users.go), control group (group_linux.go),
//	                  |  environment (environment.go)
//	                  +-- kills all of it (ending.go) when the program has ended,
//	                      when it is told to, and when the pipe breaks
//
// sys_linux.go has what only Linux can do, sys_other.go what stands for it elsewhere.
// conceal_linux.go hides what this process was started with, reap_linux.go takes the ends of
// processes without parents, ports_linux.go reads who listens.
//
// The guard is this same binary, started again: see Main. What a guard that was
// killed, too, has left behind is found at the agent's next start: see Clear.
package sandbox
