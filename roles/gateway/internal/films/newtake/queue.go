package newtake

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/google/uuid"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/shots"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/submit"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/templates"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// batchID returns an ID that is the same whenever a user sends this request.
func batchID(user cluster.User, r Request) string {
	r.AllowRepeat, r.ID = false, cmp.Or(r.ID, uuid.NewString())
	return uuid.NewSHA1(uuid.NameSpaceURL, append([]byte(user), rawjson.Encode(r)...)).String()
}

// jobID returns a UUID, as ComfyUI's page expects.
func jobID(batch string, i int) string {
	return uuid.NewSHA1(uuid.NameSpaceURL, fmt.Appendf(nil, "%s %d", batch, i)).String()
}

// Queue queues the jobs of a request. Whatever can be checked is checked for all jobs before the first
// is queued. If a later one fails nevertheless, the result lists those that were queued.
func (s *Service) Queue(c *web.Call, r Request) (Result, error) {
	count, err := r.jobCount()
	if err != nil {
		return Result{}, err
	}
	result := Result{Jobs: []string{}, Batch: batchID(c.User, r)}
	if s.findWish(c.User, &result) {
		return result, nil
	}
	if r.Overnight {
		err := s.queueOvernight(c, &r, &result)
		return result, describeNodeError(err)
	}
	s.Tables.Jobs(func(t *jobs.Table) {
		for i := range count {
			j, ok := t.Job(jobs.ID{User: c.User, Prompt: jobID(result.Batch, i)})
			if !ok {
				break
			}
			if j.Hidden && j.State == jobs.Failed && j.Started == 0 && j.Failure != nil { // ComfyUI refused it at once
				err = invalid("%s", j.Failure.Message.Say())
				break
			}
			result.Jobs, result.ShotID = append(result.Jobs, j.ID.Prompt), j.WorkflowID
		}
	})
	if err == nil && len(result.Jobs) < count {
		err = s.queueRemaining(c, &r, &result, count)
	}
	if err = describeNodeError(err); err != nil && len(result.Jobs) > 0 {
		partial := oneMessage(err)
		if partial.HTTPStatus() == http.StatusServiceUnavailable { // its advice is about a single job
			partial.Detail.Message = "The queue didn't confirm the rest. Queue them again; no job will be added twice."
		}
		cause := partial.Detail.Message
		if full, ok := errors.AsType[submit.NoRoomError](err); ok {
			cause = full.Detail.Details
		}
		partial.Detail.Message = fmt.Sprintf("Only %d of %d jobs could be queued. %s", len(result.Jobs), count, cause)
		err = partial
	}
	return result, err
}

// queueRemaining builds and submits the jobs that are not yet in result, and updates it.
func (s *Service) queueRemaining(c *web.Call, r *Request, result *Result, count int) error {
	src, err := s.load(c, r.Template, r.Take, r.Job, r.setsLaterStoryboard())
	if err != nil {
		return err
	}
	if src.declined != "" {
		return invalid("%s", src.declined)
	}
	if src.saved && r.Version != "" && r.Version != src.version {
		return cluster.Errorf(cluster.Conflict, "This workflow has just been saved again. Check its settings, then queue it.")
	}
	if err := s.useFullSize(c.User, src, r); err != nil {
		return err
	}
	if r.InFull && src.isFirstStage() {
		return s.finishDraft(c, src, r, result)
	}
	if err := s.setOptionalFiles(c.User, src, r); err != nil {
		return err
	}
	src.recordPromptField(r.PromptField)
	var requests []submit.Request
	starts := s.newStarts(c, src, r)
	flow := comfy.Workflow(src.request.ExtraData)
	for i := len(result.Jobs); i < count; i++ {
		edits, err := s.editsFor(c.User, src, r, result.Batch, i)
		if err != nil {
			return err
		}
		req, err := src.build(edits, s.Tables.TimeZone().In(s.Now()))
		if err != nil {
			return err
		}
		if err := starts.apply(req); err != nil {
			return err
		}
		isSame := src.isTake() && !src.failed && len(src.draft.Changed) == 0 && bytes.Equal(req.Prompt, src.draft.Graph.Bytes())
		if r.wantsDraft(src) {
			if *req, err = s.cutDraft(*req); err != nil {
				return err
			}
		}
		if result.ShotID == "" {
			if result.ShotID, err = s.chooseShot(c, src, r, edits); err != nil {
				return err
			}
		}
		origin, err := src.origin(r, result.Batch, edits)
		if err != nil {
			return err
		}
		req.PromptID = jobID(result.Batch, i)
		requests = append(requests, submit.Request{
			Caller: submit.Film, User: c.User, Prompt: req, Shot: &result.ShotID, Source: flow, AllowRepeat: r.AllowRepeat,
			Origin:       origin,
			SameAsSource: isSame && r.wantsDraft(src) == src.isFirstStage(),
		})
	}
	queued, err := s.Submissions.SubmitBatch(c, requests)
	result.Jobs = append(result.Jobs, queued...)
	if duplicate, ok := errors.AsType[*submit.DuplicateError](err); ok {
		if r.InFull {
			return errAlreadyInFull
		}
		if duplicate.SameAsSource {
			return &repeatError{takes.Repeat{Take: r.Take, Label: src.title}}
		}
		return &repeatError{describeRepeat(c, s.Takes, duplicate.Job)}
	}
	return err
}

// chooseShot returns the key of the shot that a request's takes belong to.
func (s *Service) chooseShot(c *web.Call, src *source, r *Request, edits []edit) (string, error) {
	title, err := shots.CleanTitle(r.Shot.Title)
	if err != nil {
		return "", err
	}
	if src.isTake() && r.Shot.ID == "" && title == "" {
		return src.draft.Take.CurrentShot(), nil
	}
	list := s.Takes.FilmShots(c)
	if r.Shot.ID == "" {
		id := comfy.WorkflowID(src.request.ExtraData)
		shot := list.NewShot(id, cmp.Or(title, src.title))
		if words := shots.FirstWords(src.promptWithoutKeys(edits)); title == "" && words != "" {
			shot = list.NewShotFromPrompt(id, words)
		}
		return shot.Key, s.Takes.ClaimShot(c, shot.Key)
	}
	if _, exists := list.Find(r.Shot.ID); !exists {
		return "", cluster.Errorf(cluster.NotFound, "That shot no longer exists. Choose another, or start a new shot.")
	}
	return r.Shot.ID, nil
}

// promptWithoutKeys is promptText for a title, which staff see on the dashboard and which names exported files.
func (src *source) promptWithoutKeys(edits []edit) string {
	related := [][]byte{src.request.Prompt}
	for _, e := range edits {
		related = append(related, rawjson.Object{{Key: e.Input, Value: e.to}}.Bytes())
	}
	return saved.RemoveKeysFromText(src.promptText(edits), src.info, related...)
}

// promptText returns the first prompt that edits change, or else the first prompt, or "".
func (src *source) promptText(edits []edit) string {
	prompts := slices.DeleteFunc(src.allFields(), func(f field) bool { return f.Role != templates.RolePrompt })
	for _, f := range prompts {
		if at := slices.IndexFunc(edits, func(e edit) bool { return f.feeds(e.id()) && !bytes.Equal(e.to, e.Value) }); at >= 0 {
			return rawjson.Scalar(edits[at].to)
		}
	}
	if len(prompts) > 0 {
		return prompts[0].Value
	}
	return ""
}

// promptFieldKey is the member of a job's extra_data that has Request.PromptField.
const promptFieldKey = "workshop_prompt_field"

func (f *field) key() string { return f.Node + " " + f.Widget }

// recordPromptField ignores a key that names none of the source's fields.
func (src *source) recordPromptField(key string) {
	if slices.ContainsFunc(src.fields, func(f field) bool { return f.key() == key }) {
		src.request.ExtraData = changeExtra(src.request.ExtraData, func(extra *rawjson.Object) { extra.Set(promptFieldKey, rawjson.Quote(key)) })
	}
}
