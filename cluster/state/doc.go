// Package state is the Machine behind the log: it routes each command to its
// table, remembers answers so that a repeated command is answered and not
// applied again, snapshots everything, and tells watchers what moved. Apply
// reads no clock, no disk and no random number, and writes no sentence of ours:
// the same entries give the same bytes on every replica.
//
//	registry.go      every command: type, level, table, who may ask for it, words of the audit
//	command.go       how a command stands in the log, and its answer
//	machine.go       applying, snapshots, digests
//	level.go         agreement between builds and between replicas; level_this.go level_next.go
//	before5.go       what builds of level 4 write as sentences
//	members.go       the table of nodes
//	settings.go class.go options.go   the workshop's settings
//	audit.go               who did what, kept as codes and said in the registry's words
//	acted.go               entered there though no table changed: a ComfyUI restarted
//	takes.go         what jobs made, entered when they end
//	memory.go        answers of recent commands
//	watch.go await.go refs.go   what others read here
//	dailies.go  a daily and its job change together      catalogue.go  model files
//	operations.go  software, rehearsal, timetable and money
//	offloaded.go   files that may be stored only in the backup bucket
//	connections.go settings for outside services, with their secrets encrypted
package state
