package preview

import (
	"context"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/cluster/written"
)

// Operations returns the preview of a workflow.
func (s *Service) Operations() api.Table {
	return api.Table{api.Op("templates.preview", "POST /api/templates/preview", api.Software, api.JSON(s.describeBody),
		"Get a workflow's results, inputs, models, download size, licences and ComfyUI version.")}
}

func (s *Service) describeBody(ctx context.Context, in api.Workflow) (Preview, error) {
	raw, err := in.Bytes()
	if err != nil {
		return Preview{}, err
	}
	text, err := written.Text(raw)
	if err != nil {
		return Preview{}, err
	}
	return s.Describe(ctx, []byte(text), Listed{})
}
