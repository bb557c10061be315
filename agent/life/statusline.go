package life

import "strings"

// ServiceState is the part of the service's status line before the first colon. The line is all that
// systemd keeps for other programs to read, and other releases read it, so the values never change.
type ServiceState string

// The states that need attention.
const (
	StartFailed ServiceState = "could not start" // the agent is pausing before it exits
	NotReady    ServiceState = "not ready"
	OffTailnet  ServiceState = "serving pages, but not on the tailnet"
)

// Line returns the status line for the state, with a detail for people.
func (s ServiceState) Line(detail string) string {
	return strings.Join(strings.Fields(string(s)+": "+detail), " ")
}

// ParseStatusLine reverses Line.
func ParseStatusLine(line string) (state ServiceState, detail string) {
	name, detail, _ := strings.Cut(line, ":")
	return ServiceState(name), strings.TrimSpace(detail)
}
