package gateway

import "encoding/json"

// CheckModelLinks refuses a prepared job whose saved workflow links to other files than it would load.
func (g *Gateway) CheckModelLinks(models []string, workflow []byte) error {
	return g.caps.CheckModelLinks(models, func() json.RawMessage { return workflow })
}
