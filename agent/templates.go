package agent

import (
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/templateadmin"
)

// newTemplateAdmin builds the service behind the Templates page. It keeps no state of its own.
func (a *serviceStage) newTemplateAdmin() *templateadmin.Service {
	return &templateadmin.Service{
		Gateway: &a.roles.gateway, Node: a.node, Instructor: config.OwnName(a.instructor()), Options: a.options,
		Models: a.models, Logger: a.cfg.Logger.With("component", "templates"),
	}
}
