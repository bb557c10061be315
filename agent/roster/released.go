package roster

import (
	"github.com/ahelme/comfyume/ui"
)

// New is what the page and the command line ask.
//
// Deprecated: The agent uses [Operations].
func New(cfg Config) ui.Room { return Operations(cfg).Room() }
