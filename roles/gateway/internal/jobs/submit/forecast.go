package submit

import (
	"errors"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// Outline returns the parts of a job that decide when it would start. It queues nothing.
func (s *Service) Outline(user cluster.User, graph *workflow.Graph) (jobs.Job, error) {
	models, modelsErr := s.needs(user, graph)
	routing, routingErr := s.Known.RoutingClasses(graph)
	j := jobs.Job{
		ID: jobs.ID{User: user}, Priority: jobs.Normal, Models: models, Form: graph.Form(), Recipe: jobs.Recipe{Work: WorkOf(graph)},
		Classes: append(slices.DeleteFunc(graph.Classes(), s.Known.Replaced), routing...),
	}
	if user == s.PriorityUser {
		j.Priority = jobs.Instructor
	}
	return j, errors.Join(modelsErr, routingErr)
}
