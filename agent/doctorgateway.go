package agent

import "github.com/ahelme/comfyume/agent/doctor"

// gatewayForDoctor tells doctor where to connect, and for which domain.
func (a *serviceStage) gatewayForDoctor() doctor.Gateway {
	address := func() string {
		if a.roles.gateway.Load() == nil { // The endpoint is stored before the gateway.
			return ""
		}
		return a.roles.endpoint.Load().listener.Addr().String()
	}
	orderProblem := func() (problem string, valid bool) {
		m := a.roles.autocert()
		if m == nil {
			return "the gateway is still starting", false
		}
		s := m.Status()
		return s.Problem, s.Valid
	}
	return doctor.Gateway{Address: address, OrderProblem: orderProblem, Domain: a.options.Domain, Prober: addressProber{a.clusterStage, a.standby}}
}
