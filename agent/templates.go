package agent

import (
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/templateadmin"
)

// newTemplateAdmin builds the service behind the Templates page. It keeps no state of its own.
func (a *serviceStage) newTemplateAdmin() *templateadmin.Service {
	s := &templateadmin.Service{
		Gateway: a.roles.gateway.Load, Instructor: config.OwnName(a.instructor()), Default: a.options.FirstTemplate,
		Models: a.models.Do, Logger: a.cfg.Logger.With("component", "templates"),
	}
	if core := a.node.Core; core != nil {
		s.Machine, s.Propose, s.Blobs = core.Machine, core.Propose, core.Mirror
	}
	return s
}
