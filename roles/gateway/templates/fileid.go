package templates

import "github.com/ahelme/comfyume/roles/internal/savedfile"

// FileID returns the workflow id in the template's file, or "" if it has none. Earlier releases served the template
// with this id, so older takes and saved copies still have it.
func (t *Template) FileID() string { return savedfile.WorkflowID(t.source) }
