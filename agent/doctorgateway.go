package agent

import "github.com/ahelme/comfyume/agent/doctor"

// gatewayForDoctor tells doctor where to connect, and for which domain.
func (a *Agent) gatewayForDoctor() doctor.Gateway {
	address := func() string {
		if a.roles.gateway.Load() == nil { // a.door is set before the gateway is stored.
			return ""
		}
		return a.door.Addr().String()
	}
	return doctor.Gateway{Address: address, Domain: a.options.Domain}
}
