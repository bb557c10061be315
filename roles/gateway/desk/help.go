package desk

import (
	"sync"

	"github.com/ahelme/comfyume/roles/gateway/internal/class/helppage"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

var helpPage = sync.OnceValue(func() func(*web.Call, []byte) { return Filled("help") })

// Help is GET /workshop/help for a signed-in user, with the participant guide but without the models' terms.
func Help(c *web.Call) { helppage.Serve(c, helpPage(), nil, nil) }
