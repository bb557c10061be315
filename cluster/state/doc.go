// Package state is the Machine behind the log: it routes each command to its
// table, remembers answers so that a repeated command is answered and not
// applied again, snapshots everything, and tells watchers what moved. Apply
// reads no clock, no disk and no random number, and writes no sentence of ours:
// the same entries give the same bytes on every replica.
package state
