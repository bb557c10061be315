package preview

import (
	"io"
	"net/http"

	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/written"
)

// ServeHTTP answers POST /api/templates/preview, whose body is a saved workflow.
func (s *Service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p, err := s.describeBody(w, r)
	if err != nil {
		site.Refuse(w, err)
		return
	}
	site.Answer(w, http.StatusOK, p)
}

func (s *Service) describeBody(w http.ResponseWriter, r *http.Request) (Preview, error) {
	raw, err := io.ReadAll(http.MaxBytesReader(w, r.Body, classroom.MaxTemplate))
	if err != nil {
		return Preview{}, cluster.Errorf(cluster.TooLarge, "The workflow is incomplete or larger than %d MB.", classroom.MaxTemplate>>20)
	}
	text, err := written.Text(raw)
	if err != nil {
		return Preview{}, err
	}
	return s.Describe(r.Context(), []byte(text), Listed{})
}
