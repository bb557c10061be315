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
	orderProblem := func() (problem string, valid bool) {
		m := a.autocert.Load()
		if m == nil {
			return "the gateway is still starting", false
		}
		s := m.Status()
		return s.Problem, s.Valid
	}
	return doctor.Gateway{Address: address, OrderProblem: orderProblem, Domain: a.options.Domain, Prober: addressProber{a}}
}
