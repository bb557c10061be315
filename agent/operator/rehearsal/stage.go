package rehearsal

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/gateway"
	"github.com/ahelme/comfyume/roles/gateway/jobview"
	"github.com/ahelme/comfyume/roles/gateway/templates"
	"github.com/ahelme/comfyume/roles/picture"
)

const (
	verbTemplates peer.Verb = "rehearsal/templates"
	verbQueue     peer.Verb = "rehearsal/queue"
	verbLook      peer.Verb = "rehearsal/look"
	verbTooNew    peer.Verb = "rehearsal/too-new"
	verbModels    peer.Verb = "rehearsal/default-models"
	verbTwoStage  peer.Verb = "rehearsal/two-stage-template"

	client = "rehearsal" // of all jobs that are queued here
)

// cue asks for a run's job. Asking again finds the same.
type cue struct {
	Run       operations.Run
	ID, Trial string
	Title     string // of a job that runs the default template; "" for a warm-up
	Small     bool   // a picture that needs no model, in place of a template
	First     string // for a second take, the ID of the first

	Draft   bool     // only the template's first stage
	Finish  jobs.ID  // the draft to render in full
	Latents []string // of that draft
}

// Remote asks the Stage of some gateway.
type Remote func(ctx context.Context, v peer.Verb, in, out any) error

// First queues a small picture for one worker.
func (r Remote) First(ctx context.Context, w cluster.WorkerID, id string) error {
	var run operations.Run
	if err := r(ctx, verbQueue, cue{Run: operations.Run{Worker: w}, ID: id, Small: true}, &run); err != nil || run.Result == "" {
		return err
	}
	return errors.New(run.Said)
}

// Warm queues the template that opens first, if it can run, so that its models are in a worker's memory.
func (r Remote) Warm(ctx context.Context, w cluster.WorkerID, class int64) error {
	return r(ctx, verbQueue, cue{Run: operations.Run{Worker: w}, ID: fmt.Sprint("warm-up-", class, "-", crc32.ChecksumIEEE([]byte(w)))}, nil)
}

// TooNew returns the titles of the templates that need a newer ComfyUI, but none after upTo unless that is "".
func (r Remote) TooNew(ctx context.Context, upTo string) (titles []string, err error) {
	err = r(ctx, verbTooNew, upTo, &titles)
	return titles, err
}

// DefaultModels returns the qualified names of the models that the default template loads.
func (r Remote) DefaultModels(ctx context.Context) (names []string, err error) {
	err = r(ctx, verbModels, struct{}{}, &names)
	return names, err
}

// Stage is a gateway's part: only it knows templates, nodes and files.
type Stage struct {
	Gateway *gateway.Gateway
	Tables  *state.Machine
	Propose cluster.Proposer
	Blobs   blob.Store
	Own     func(context.Context) (cluster.User, error) // the instructor's own ComfyUI, made if there is none
	Logger  *slog.Logger                                // may be nil

	pictures    picture.Readers
	captureWait captureWait
}

// Serve answers the leader.
func (s *Stage) Serve(at *peer.Server) {
	peer.Handle(at, verbTemplates, peer.CoreOnly, s.templates)
	peer.Handle(at, verbQueue, peer.CoreOnly, s.queue)
	peer.Handle(at, verbLook, peer.CoreOnly, s.look)
	peer.Handle(at, verbModels, peer.CoreOnly, s.defaultModels)
	peer.Handle(at, verbTwoStage, peer.CoreOnly, s.twoStageTemplate)
	peer.Handle(at, verbTooNew, peer.CoreOnly, func(_ context.Context, _ peer.Who, upTo string) ([]string, error) {
		return s.Gateway.TemplatesTooNew(upTo), nil
	})
}

func (s *Stage) templates(_ context.Context, _ peer.Who, only []string) (all []string, _ error) {
	for _, t := range s.Gateway.Templates() {
		if !t.Empty && (!t.Hidden || len(only) > 0) {
			all = append(all, t.Name)
		}
	}
	for _, name := range only {
		if !slices.Contains(all, name) {
			return nil, cluster.Errorf(cluster.NotFound, "There is no template %.60q. Available templates: %s.", name, strings.Join(all, ", "))
		}
	}
	if len(only) > 0 {
		return only, nil
	}
	return all, nil
}

func (s *Stage) defaultModels(context.Context, peer.Who, struct{}) (names []string, _ error) {
	set := s.Gateway.TemplateSet()
	set.Loads(func(template string, m templates.Model, _ string) {
		if template == set.First {
			names = append(names, catalogue.ID{Folder: m.Folder, Name: m.Name}.Qualified())
		}
	})
	return names, nil
}

const small = `{"1":{"class_type":"EmptyImage","inputs":{"width":64,"height":64,"batch_size":1,"color":0}},"2":{"class_type":"PreviewImage","inputs":{"images":["1",0]}}}`

func (s *Stage) queue(ctx context.Context, _ peer.Who, c cue) (operations.Run, error) {
	user, err := s.Own(ctx)
	run := c.Run
	if err != nil {
		return run, err
	}
	req, title := &comfy.PromptRequest{Prompt: []byte(small), ClientID: client}, "Test job"
	if !c.Small {
		if s.Gateway.Classes() == nil {
			return run, cluster.Errorf(cluster.Unavailable, "the gateway has not loaded ComfyUI's node list yet")
		}
		title = "Rehearsal: " + run.Template
		if run.Template == "" {
			run.Template, title = s.Gateway.TemplateSet().First, cmp.Or(c.Title, "Warm-up")
		}
		if t := s.Gateway.TemplateSet().ByName[run.Template+".json"]; t != nil {
			run.Version = t.Version()
		}
		if s.awaitsCapture(run.Template, c.ID) {
			c.Run.Said = "waiting for your browser to prepare the template"
			return c.Run, nil // Without a job or a result, the leader asks again.
		}
		if run.Result, run.Said = s.prompt(req, user, run.Template, c); run.Result != "" {
			return run, nil
		}
		if bytes.Contains(req.Prompt, rawjson.Quote(placeholderName)) {
			if err := s.storePlaceholder(ctx, user); err != nil {
				return run, err
			}
		}
	}
	if c.Draft || c.Finish.Prompt != "" {
		title = "Rehearsal in full: " + run.Template
		if c.Draft {
			title = "Rehearsal draft: " + run.Template
		}
		if err := s.cutPrompt(ctx, req, c); errors.Is(err, errDraftNotReceived) {
			return run, err
		} else if err != nil {
			run.Result, run.Said = operations.Refused, err.Error()
			return run, nil
		}
	}
	var template []byte
	if t := s.Gateway.TemplateSet().ByName[run.Template+".json"]; t != nil {
		template = t.Data
	}
	job, err := s.Gateway.PrepareRehearsal(ctx, user, req, template)
	switch {
	case errors.Is(err, gateway.ErrPaidNodes):
		run.Result, run.Said = operations.Skipped, "the template uses a paid service"
		return run, nil
	case err != nil:
		run.Result, run.Said = operations.Refused, refusal(err)
		return run, nil
	}
	// Its classes give way to the address: a machine that lacks one fails it, and does not let it wait.
	job.ID.Prompt, job.BodyHash, job.Title, job.Classes = c.ID, c.ID, title, append(s.ofPacks(job.Classes), operations.Address(run.Worker, c.Trial))
	if len(job.Classes) > 1 && c.Trial != "" {
		run.Result, run.Said = operations.Skipped, "the template needs node packs, which aren't available while testing a new ComfyUI version"
		return run, nil
	}
	s.Tables.Dailies(func(t *dailies.Table, _ *jobs.Table) {
		// Nobody is waiting for a test job or warm-up, so it must not interrupt overnight renders or reserve their GPU.
		if now := world.Now(); c.Run.Template == "" && c.Title == "" && t.Night(now).Open(now) {
			job.Priority = jobs.Overnight
		}
	})
	run.Job = job.ID
	return run, cluster.Commit(ctx, s.Propose, job)
}

// ofPacks are the classes by which a job finds its environment.
func (s *Stage) ofPacks(classes []string) []string {
	return slices.DeleteFunc(classes, func(name string) bool {
		software := s.Tables.Operations().Software
		if slices.ContainsFunc(software.Environments, func(e operations.Environment) bool { return e.Class() == name }) {
			return false
		}
		c, ok := s.Gateway.Classes().Class(name)
		return !ok || software.Home(strings.TrimPrefix(c.PythonModule, "custom_nodes.")) == nil
	})
}

// prompt fills a request from a template, or says why it is not run. Seeds are new: ComfyUI would answer
// from its cache. A sample image that the instructor hasn't uploaded is replaced by the placeholder.
func (s *Stage) prompt(req *comfy.PromptRequest, user cluster.User, name string, c cue) (operations.Result, string) {
	t, info := s.Gateway.TemplateSet().ByName[name+".json"], s.Gateway.Classes()
	if t == nil || info == nil {
		return operations.Refused, "the template or its nodes are not currently available on the gateway"
	}
	graph, result, said := s.templatePrompt(name, t, info, c.ID)
	if result != "" {
		return result, said
	}
	if c.First != "" {
		varied, err := varyPrompt(graph, info, c.ID)
		if err != nil {
			return operations.Refused, err.Error()
		}
		first, _, _ := s.templatePrompt(name, t, info, c.First)
		if first == nil || t.Version() != c.Run.Version || !varied && slices.Equal(first.Facts().Seeds, graph.Facts().Seeds) {
			return operations.Skipped, "the template has changed, or ComfyUI would answer from its cache"
		}
	}
	for _, n := range graph.Nodes {
		class, _ := info.Class(n.ClassType)
		for _, in := range n.Inputs {
			spec, _ := class.Input(in.Name)
			if kind := templates.FileKind(n.ClassType, spec); kind != "" {
				spec.Upload = cmp.Or(spec.Upload, string(kind)+"_upload")
			}
			if file, ok := rawjson.Text(in.Raw); ok && spec.Upload != "" && !s.Gateway.Media().Owns(user, file) {
				substitute, advice := substituteFor(file, spec.Upload, s.Gateway.Media().All(user))
				if advice != "" {
					return operations.Skipped, advice
				}
				if err := graph.SetText(n.ID, in.Name, substitute); err != nil {
					return operations.Refused, err.Error()
				}
			}
		}
	}
	req.Prompt, req.ExtraData = graph.Bytes(), rawjson.Encode(origin{t.Version()})
	return "", ""
}

// refusal is the first complaint about a workflow.
func refusal(err error) string {
	e, ok := errors.AsType[*comfy.PromptError](err)
	if !ok {
		return life.Sentence(err)
	}
	for _, id := range slices.Sorted(maps.Keys(e.Nodes)) {
		if n := e.Nodes[id]; len(n.Errors) > 0 {
			return fmt.Sprintf("%s: %s: %s", n.ClassType, n.Errors[0].Message, n.Errors[0].Details)
		}
	}
	return e.Detail.Message
}

// look judges a job that is done by the files that have arrived here.
func (s *Stage) look(ctx context.Context, _ peer.Who, run operations.Run) (operations.Run, error) {
	var j jobs.Job
	var waiting bool
	s.Tables.Jobs(func(t *jobs.Table) {
		j, _ = t.Job(run.Job)
		waiting = isStoringElsewhere(t, &j)
	})
	if j.State != jobs.Done {
		return run, cluster.Errorf(cluster.Unavailable, "the gateway has not received the job's result yet")
	}
	if waiting {
		return run, nil // without a result, the leader asks again
	}
	entry, err := jobview.NewReader(s.Blobs).Entry(ctx, &j)
	if err == nil && len(entry.Outputs) == 0 {
		err = errors.New("the job ran but produced no output")
	}
	var results []files.File
	for _, node := range entry.Outputs {
		all, _ := comfy.OutputFiles(node.Value) // a text has none
		for _, f := range slices.DeleteFunc(all, comfy.OutputFile.IsInput) {
			file, _ := s.Gateway.Media().UserFile(j.ID.User, path.Join(f.Item.Subfolder, f.Item.Filename)+" ["+f.Item.Type+"]")
			results = append(results, file)
			played, bad := s.play(ctx, j.ID.User, file)
			if run.Files++; bad != nil {
				err = fmt.Errorf("%s: %s", f.Item.Filename, life.Sentence(bad))
			} else if !played {
				run.Unplayed++
			}
		}
	}
	if run.Result = operations.Passed; err != nil {
		run.Result, run.Said = operations.Failed, err.Error()
		return run, ctx.Err()
	}
	thumbnail, err := s.keepThumbnail(ctx, run.Template, j.ID.User, entry.Prompt.ExtraData, results)
	if err != nil && s.Logger != nil {
		s.Logger.Warn("could not create a template's thumbnail; the next rehearsal will try again", "template", run.Template, "err", err)
	}
	// Some built-in examples are flat on purpose.
	isExample := func(t templates.Status) bool { return t.Name == run.Template && t.Source == templates.SourceExample }
	run.Flat = !slices.ContainsFunc(s.Gateway.Templates(), isExample) && s.isFlat(ctx, j.ID.User, thumbnail, results)
	return run, ctx.Err()
}

// isStoringElsewhere reports whether another GPU is still storing the same template's results.
// Identical results share one file, whose poster is made by the GPU that delivered it first.
func isStoringElsewhere(t *jobs.Table, done *jobs.Job) (storing bool) {
	t.Held(func(j *jobs.Job) bool {
		storing = j.State == jobs.Storing && j.ID.User == done.ID.User && j.Title == done.Title
		return !storing
	})
	return storing
}

// play reads a picture. A film was read by ffmpeg where it was made, if it has a poster.
func (s *Stage) play(ctx context.Context, u cluster.User, f files.File) (played bool, err error) {
	if f.Size == 0 {
		return false, errors.New("the file is missing or empty")
	}
	from := picture.Source{Size: f.Size, Open: func() (io.ReadCloser, error) { return s.Blobs.Open(ctx, f.Ref) }}
	if slices.Contains([]string{".png", ".jpg", ".jpeg"}, strings.ToLower(path.Ext(f.Place.Name))) && f.Proxies.Poster == "" {
		if err := s.pictures.Small(ctx, string(u), 64, io.Discard, from); err == nil || errors.Is(err, picture.ErrUnreadable) {
			return true, err
		}
	}
	r, err := from.Open()
	if err != nil {
		return false, err
	}
	return f.Proxies.Poster != "", r.Close()
}
