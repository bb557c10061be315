package newtake

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/frames"
	"github.com/ahelme/comfyume/roles/gateway/templates"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/internal/stages"
)

// continuation is the part of a form that says how it continues a video.
type continuation struct {
	ContinuesMotion bool    `json:"continues_motion,omitempty"` // a start image from a video can bring its lead-in
	AddedStart      *field  `json:"added_start,omitempty"`      // the start image of a workflow that has none of its own
	Motion          *motion `json:"motion,omitempty"`
}

// motion describes the lead-in that a start image has, or could have.
type motion struct {
	Seconds float64 `json:"seconds"`
	Sound   bool    `json:"sound"`
	Used    bool    `json:"used"`
}

// canContinue is stages.CanContinue for a prompt of the source. A take keeps its start even if the GPUs have lost its
// nodes, so that queueing reports that.
func (src *source) canContinue(prompt []byte) (image string, ok bool) {
	isMissing := func(class string) bool { _, known := src.info.Class(class); return !known }
	if src.start.Image == "" && slices.ContainsFunc(stages.StartClasses, isMissing) {
		return "", false
	}
	return stages.CanContinue(prompt)
}

// addedStart returns the field for the start image that stages.WithStart adds, or nil if it wouldn't.
func (src *source) addedStart() *field {
	if image, ok := src.canContinue(src.request.Prompt); !ok || image != "" {
		return nil
	}
	return &field{Field: templates.Field{
		Node: "workshop_start", Widget: "image", Label: "Start frame", Kind: templates.KindImage, Role: templates.RoleStartImage,
		Value: src.start.Image, Optional: true,
	}}
}

// continuationOf describes a source after withQuery.
func (s *Service) continuationOf(c *web.Call, src *source) continuation {
	out := continuation{AddedStart: src.addedStart(), Motion: src.motion}
	if f := out.AddedStart; f != nil && s.lacksFile(c.User, *f, f.Value) {
		f.Value, f.Optional = "", false
	}
	_, ok := src.canContinue(src.request.Prompt)
	out.ContinuesMotion = out.AddedStart != nil || ok && slices.ContainsFunc(src.allFields(), func(f field) bool { return f.Role == templates.RoleStartImage })
	return out
}

// reviewDeletedLeadIn counts a take's deleted lead-in as a change only if it can't be extracted again.
func (s *Service) reviewDeletedLeadIn(c *web.Call, src *source) {
	file := src.start.LeadIn.File
	at := slices.IndexFunc(src.draft.Changed, func(change string) bool { return file != "" && strings.Contains(change, file) })
	if _, exists := s.Media.UserFile(c.User, file); exists || at < 0 {
		return
	}
	if lead, err := s.Frames.FindLeadIn(c, frames.Request{Upload: src.start.Image}, src.start.LeadIn.FPS); lead == nil && err == nil {
		src.draft.Changed[at] = "The motion and sound that this take continued from were deleted."
	} else { // Queueing reports an error.
		src.draft.Changed = slices.Delete(src.draft.Changed, at, at+1)
	}
}

// restoreLeadIn extracts a take's lead-in again if it has been deleted.
func (s *Service) restoreLeadIn(c *web.Call, src *source) error {
	if src.start.LeadIn.Frames == 0 {
		return nil
	}
	lead, err := s.newStarts(c, src, &Request{}).extract(src.start.Image, src.start.LeadIn.FPS)
	if err == nil && lead.Frames == src.start.LeadIn.Frames { // Otherwise, submitting names the missing file.
		src.start.LeadIn = lead
	}
	return err
}

// starts gives the jobs of one request their start image and lead-in.
type starts struct {
	*Service
	call       *web.Call
	src        *source
	added      *field // with the request's value; see addedStart
	withLeadIn bool
	saved      stages.Start // the latest with a lead-in, which the next job probably shares
}

// newStarts removes the added start image from the request's values.
func (s *Service) newStarts(c *web.Call, src *source, r *Request) *starts {
	st := &starts{Service: s, call: c, src: src, added: src.addedStart(), withLeadIn: src.start.LeadIn.Frames > 0, saved: src.start}
	if r.ContinueMotion != nil {
		st.withLeadIn = *r.ContinueMotion
	}
	r.Values = slices.DeleteFunc(slices.Clone(r.Values), func(v Value) bool {
		isStart := st.added != nil && v.Node == st.added.Node && v.Widget == st.added.Widget
		if isStart {
			st.added.Value = v.Value
		}
		return isStart
	})
	return st
}

// imageOf returns a built request's start image and frame rate. The image is "" if stages.WithStart can't use it.
func (st *starts) imageOf(req *comfy.PromptRequest) (image string, fps float64) {
	image, ok := st.src.canContinue(req.Prompt)
	g, err := workflow.ParseGraph(req.Prompt)
	if !ok || err != nil {
		return "", 0
	}
	if image == "" && st.added != nil {
		image = st.added.Value
	}
	return image, g.DeliveredSize().FPS
}

// savedLeadIn returns the lead-in that has been extracted for an image, or the zero value. Its video may be gone.
func (st *starts) savedLeadIn(image string, fps float64) stages.LeadIn {
	lead := st.saved.LeadIn
	if f, exists := st.Media.UserFile(st.call.User, lead.File); !exists || st.Media.IsLost(f.Ref) || image != st.saved.Image || fps != lead.FPS {
		return stages.LeadIn{}
	}
	return lead
}

// apply adds the start to a built request, and extracts its lead-in if that is new.
func (st *starts) apply(req *comfy.PromptRequest) (err error) {
	if st.added == nil && !st.withLeadIn {
		return nil
	}
	image, fps := st.imageOf(req)
	if st.added != nil && st.added.Value != "" && st.lacksFile(st.call.User, field{Field: templates.Field{Kind: templates.KindImage}}, image) {
		return invalid("Choose an image for %s from your uploads or takes.", st.added.Label)
	}
	start := stages.Start{Image: image}
	if image != "" && st.withLeadIn {
		if start.LeadIn, err = st.extract(image, fps); err != nil {
			return err
		}
		st.saved = start
	}
	*req, err = stages.WithStart(*req, start)
	return err
}

// extract returns the zero value for an image that has no lead-in.
func (st *starts) extract(image string, fps float64) (stages.LeadIn, error) {
	if saved := st.savedLeadIn(image, fps); saved.Frames > 0 {
		return saved, nil
	}
	lead, err := st.Frames.FindLeadIn(st.call, frames.Request{Upload: image}, fps)
	if lead == nil {
		return stages.LeadIn{}, err
	}
	err = st.Frames.SaveLeadIn(st.call, lead)
	return lead.LeadIn, err
}

// isAbsent reports whether preview would do nothing.
func (st *starts) isAbsent() bool {
	return st.src.start.Image == "" && !st.call.QueryArgs().Has("start") && !st.call.QueryArgs().Has("continue_motion")
}

// preview is apply for GET /workshop/new, and saves nothing. The query's start names a frame that may not be extracted yet.
func (st *starts) preview(req *comfy.PromptRequest) (m *motion, err error) {
	if st.isAbsent() {
		return nil, nil
	}
	image, fps := st.imageOf(req)
	from, query := frames.Request{Upload: image}, st.call.QueryArgs()
	if query.Has("start") {
		if from = (frames.Request{}); json.Unmarshal(query.Peek("start"), &from) != nil {
			return nil, invalid("start must be a JSON object with a take or an upload, and optionally a frame.")
		}
	}
	if query.Has("continue_motion") {
		st.withLeadIn = query.GetBool("continue_motion")
	}
	lead := st.savedLeadIn(from.Upload, fps)
	if lead.Frames == 0 && fps > 0 {
		if found, _ := st.Frames.FindLeadIn(st.call, from, fps); found != nil { // Queueing reports an error.
			lead = found.LeadIn
		}
	}
	if lead.Frames == 0 {
		return nil, nil
	}
	if st.withLeadIn {
		*req, err = stages.WithStart(*req, stages.Start{Image: cmp.Or(image, from.Upload), LeadIn: lead})
	}
	return &motion{float64(lead.Frames) / lead.FPS, lead.Sound, st.withLeadIn}, err
}
