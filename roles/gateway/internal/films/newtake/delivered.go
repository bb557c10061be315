package newtake

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/sequence"
	"github.com/ahelme/comfyume/roles/gateway/jobview"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/internal/stages"
)

// maxObserved is the number of earlier jobs whose results are measured.
const maxObserved = 6

// delivered is the size and length that a form's settings make.
type delivered struct {
	workflow.Size
	Learned bool `json:"learned,omitempty"` // part of it comes from earlier results
}

// withQuery returns the prompt that a request's query would queue, and with in_full how that renders its draft.
func (s *Service) withQuery(c *web.Call, src *source) (g *workflow.Graph, full *fullRender, err error) {
	var values []Value
	if raw := c.QueryArgs().Peek("values"); len(raw) > 0 && json.Unmarshal(raw, &values) != nil {
		return nil, nil, invalid("values must be a JSON list of objects with a node, a widget and a value.")
	}
	if c.QueryArgs().GetBool("in_full") {
		values = src.fullSize()
	}
	if c.QueryArgs().GetBool("in_full") && src.full != "" {
		plan, err := s.planFullRender(c, src)
		if err != nil {
			return nil, nil, err
		}
		if full = &plan; plan.prompt != nil {
			g, err = workflow.ParseGraph(plan.prompt)
			return g, full, err
		}
	}
	r := Request{Values: src.withoutOptionalFiles(values)}
	starts := s.newStarts(c, src, &r)
	edits, err := src.settingEdits(r.Values, c.QueryArgs().GetUintOrZero("frame_rate"))
	isDraft := c.QueryArgs().GetBool("draft")
	if err != nil || len(edits) == 0 && !isDraft && starts.isAbsent() {
		return src.graph, full, err
	}
	req, err := src.build(edits, s.Now())
	if err == nil {
		src.motion, err = starts.preview(req)
	}
	if err == nil && isDraft {
		*req, err = s.cutDraft(*req)
	}
	if err != nil {
		return nil, nil, err
	}
	g, err = workflow.ParseGraph(req.Prompt)
	return g, full, err
}

// delivered measures a prompt of src. Where the graph doesn't tell, it learns from earlier results.
func (s *Service) delivered(c *web.Call, src *source, g *workflow.Graph) delivered {
	if len(stages.Latents(g)) > 0 {
		g = stages.WholeGraph(g) // Loaded latents have no known size.
	}
	known := g.DeliveredSize(src.outputs...)
	assumed, assumptions := g.AssumedSize(src.outputs...)
	if assumed == known {
		return delivered{Size: known}
	}
	l := learn(assumed, s.observations(c, src, assumptions))
	size := workflow.Size{Width: cmp.Or(known.Width, l.Width), Height: cmp.Or(known.Height, l.Height), Frames: cmp.Or(known.Frames, l.Frames), FPS: known.FPS}
	return delivered{size, size != known}
}

// observation pairs an earlier prompt's assumed size with that of its result.
type observation struct{ assumed, actual workflow.Size }

// observations measures the source's take, and its template's latest jobs and rehearsals. It skips what it can't read.
func (s *Service) observations(c *web.Call, src *source, assumptions string) (out []observation) {
	add := func(g *workflow.Graph, f files.File) {
		if assumed, own := g.AssumedSize(sequence.NodeOf(f.Item)); own == assumptions {
			if d, err := s.Media.Describe(c, f); err == nil && d.Width > 0 {
				out = append(out, observation{assumed, workflow.Size{Width: int64(d.Width), Height: int64(d.Height), Frames: d.Frames}})
			}
		}
	}
	if src.isTake() && !src.isFirstStage() {
		if f, ok := s.Media.UserFile(c.User, src.draft.Take.Path+" [output]"); ok {
			add(src.graph, f)
		}
	}
	var recent []jobs.Job
	s.Tables.Jobs(func(t *jobs.Table) {
		recent = t.Recent(100, func(j *jobs.Job) bool {
			visible := j.ID.User == c.User || !strings.HasPrefix(src.template, savedFolder)
			return visible && j.State == jobs.Done && src.template != "" && (j.Recipe.Provenance.Template == src.template || j.Title == "Rehearsal: "+src.template)
		})
	})
	for _, j := range recent[:min(len(recent), maxObserved)] {
		entry, readErr := jobview.NewReader(s.Blobs).Entry(c, &j)
		g, err := workflow.ParseGraph(entry.Prompt.Prompt)
		if readErr != nil || err != nil {
			continue
		}
		results := slices.DeleteFunc(s.Media.All(j.ID.User), func(f files.File) bool { return f.Prompt != j.ID.Prompt || f.Place.Area != files.Output })
		for _, f := range results[:min(len(results), maxObserved)] {
			add(g, f)
		}
	}
	return out
}

// learn corrects an assumed size by a whole factor that explains every observation, as upscaling and frame
// interpolation have. Without one, it only repeats what the same assumed size has always delivered.
func learn(assumed workflow.Size, seen []observation) (size workflow.Size) {
	always := func(list []observation, holds func(assumed, actual workflow.Size) bool) bool {
		return len(list) > 0 && !slices.ContainsFunc(list, func(o observation) bool { return !holds(o.assumed, o.actual) })
	}
	same := slices.DeleteFunc(slices.Clone(seen), func(o observation) bool {
		return o.assumed.Width != assumed.Width || o.assumed.Height != assumed.Height
	})
	if assumed.Width > 0 && always(same, func(_, b workflow.Size) bool {
		return b.Width == same[0].actual.Width && b.Height == same[0].actual.Height
	}) {
		size.Width, size.Height = same[0].actual.Width, same[0].actual.Height
	}
	for k := int64(1); k <= 8; k++ {
		if always(seen, func(a, b workflow.Size) bool { return b.Width == k*a.Width && b.Height == k*a.Height }) {
			size.Width, size.Height = k*assumed.Width, k*assumed.Height
		}
		for _, less := range []int64{0, k - 1} { // Interpolation may add no frames after the last.
			if assumed.Frames > 0 && always(seen, func(a, b workflow.Size) bool { return a.Frames > 1 && b.Frames == k*a.Frames-less }) {
				size.Frames = k*assumed.Frames - less
			}
		}
	}
	return size
}
