package templates

import "github.com/ahelme/comfyume/roles/internal/savedfile"

// SourcesIn lists the sources that a submitted workflow gives for a model. ComfyUI's page leaves out a
// template's top-level list of models, so a workflow that gives none has those of the templates with its ID.
func (t *Set) SourcesIn(workflow []byte, m Model) (sources []Source) {
	if n, err := needsOf(workflow); err == nil && len(n.sources[m]) > 0 {
		return n.sources[m]
	}
	id := savedfile.WorkflowID(workflow)
	for _, template := range t.ByName {
		if id != "" && len(template.needs.sources[m]) > 0 && savedfile.WorkflowID(template.Data) == id {
			sources = append(sources, template.needs.sources[m]...)
		}
	}
	return sources
}
