package models

import (
	"slices"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/nodetest"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

func TestGatewayKeepsTheModelsOfTemplatesThatItHasNotReadYet(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		m := &Models{node: c.StartServer("mac")}
		c.Commit(m.node, &catalogue.Put{Model: catalogue.Model{ID: catalogue.ID{Folder: "checkpoints", Name: "a.safetensors"}, Templates: []string{"lesson"}}})
		for _, shared := range [][]classroom.Template{{{Name: "lesson.json", Ref: red, Size: 1}}, nil} {
			c.Commit(m.node, &classroom.SetFolder{Folder: classroom.Folder{Node: "mello", Templates: shared}})
			err := m.enter(t.Context(), &templates.Set{})
			kept := slices.ContainsFunc(m.node.Core.Machine.Catalogue().Models(), func(row catalogue.Model) bool { return len(row.Templates) > 0 })
			if err != nil || kept != (shared != nil) {
				t.Errorf("with %v: kept = %v, %v", shared, kept, err)
			}
		}
	})
}
