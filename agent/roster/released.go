package roster

import (
	"github.com/ahelme/comfyume/ui"
)

// New returns the routes that manage accounts.
//
// Deprecated: The agent uses [Operations].
func New(cfg Config) ui.Room { return Operations(cfg).Room() }
