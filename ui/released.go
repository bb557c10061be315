package ui

import (
	"maps"
	"net/http"
)

// Handler serves the dashboard at the root of whatever prefix was stripped.
// Who asks is in the request's context, see cluster.ActedBy; their name stands
// in the audit. A room's route replaces a built-in one with the same pattern.
//
// Deprecated: The agent uses [Room.Handler].
func Handler(src Source, rooms ...Room) http.Handler {
	own := SourceRoutes(src)
	for _, room := range rooms {
		maps.Copy(own, room)
	}
	return own.Handler()
}
