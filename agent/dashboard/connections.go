package dashboard

import (
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// addConnections adds the connections, and a problem for each one that is needed but can't be decrypted.
func (v *Core) addConnections(out *status.View) {
	if v.Connections == nil {
		return
	}
	out.Connections = v.Connections()
	for _, c := range out.Connections {
		if c.Problem != "" && c.Override == "" {
			out.Attention = append(out.Attention, status.Problem{
				Level: status.Warn, Cause: "connection-" + c.Name + "@" + v.Node.Self.Name, Short: "Connection needs attention", Cure: cure.EnterConnection.Say(),
				What: "the " + c.Title + " connection isn't working, because this server can't decrypt its saved details",
			})
		}
	}
}
