package shared

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/sharing"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/scrub"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

type shareRequest struct {
	Audience
	Workflow bool   `json:"workflow"`
	Title    string `json:"title"`

	AllowUncleaned bool `json:"allow_uncleaned"`
}

// Share is POST /workshop/takes/{take}/share.
func (h *Handler) Share(c *web.Call) {
	var in shareRequest
	if c.Read(&in) && h.mayLog(c) {
		view, err := h.share(c, &in)
		answer(c, view, err)
	}
}

// Uncleaned is GET /workshop/takes/{take}/share. It names the files that would be passed on with their
// metadata if the take were shared with its workflow, so that the owner can decide. With ?title=1 it
// gives the title of a rendered cut instead.
func (h *Handler) Uncleaned(c *web.Call) {
	if c.QueryArgs().GetBool("title") {
		title, err := h.renderTitle(c)
		answer(c, map[string]string{"title": title}, err)
		return
	}
	names, err := h.uncleaned(c)
	answer(c, map[string][]string{"uncleaned": names}, err)
}

func (h *Handler) renderTitle(c *web.Call) (string, error) {
	take, err := h.ownTake(c)
	if err != nil {
		return "", err
	}
	return h.defaultTitle(c, take), nil
}

// defaultTitle is empty unless the take is a rendered cut.
func (h *Handler) defaultTitle(c *web.Call, take *takes.Take) string {
	if h.RenderTitle == nil {
		return ""
	}
	title := []rune(h.RenderTitle(c, c.User, &take.File))
	return string(title[:min(len(title), sharing.MaxTitle)])
}

func (h *Handler) uncleaned(c *web.Call) ([]string, error) {
	take, err := h.ownTake(c)
	if err != nil {
		return nil, err
	}
	defer h.Quotas.Of(c.User).Copy()()
	source, err := h.source(c, &entry{Share: sharing.Share{Owner: c.User}, file: take.File})
	if err != nil {
		return nil, err
	}
	var candidates []files.File
	if mayHoldLocation(take.File) {
		candidates = append(candidates, take.File)
	}
	inputs, _ := h.inputsOf(c.User, &source)
	for _, in := range inputs {
		candidates = append(candidates, slices.DeleteFunc(slices.Clone(in.files), func(f files.File) bool { return f.Prompt != "" })...)
	}
	if len(candidates) > MaxCopiedInputs+1 { // the workflow can't be copied at all
		candidates = candidates[:MaxCopiedInputs+1]
	}
	names := []string{}
	for _, f := range candidates {
		if err := h.Store.checkCleanable(c, f.Ref); errors.Is(err, scrub.ErrUnsupported) {
			names = append(names, f.Place.Path())
		} else if err != nil {
			return nil, err
		}
	}
	return names, nil
}

// checkCleanable fails with scrub.ErrUnsupported if a blob's metadata can't be removed.
func (s *Store) checkCleanable(ctx context.Context, ref cluster.Ref) error {
	file, _, err := s.OpenClean(ctx, ref)
	if err != nil {
		return err
	}
	return file.Close()
}

func (h *Handler) ownTake(c *web.Call) (*takes.Take, error) {
	all := h.Takes.All(c)
	i := slices.IndexFunc(all, func(t takes.Take) bool { return t.ID == c.Params["take"] })
	if i < 0 {
		return nil, cluster.Errorf(cluster.NotFound, "This take no longer exists. Reload the page.")
	}
	return &all[i], nil
}

func (h *Handler) share(c *web.Call, in *shareRequest) (View, error) {
	take, err := h.ownTake(c)
	if err != nil {
		return View{}, err
	}
	cmd := &sharing.Put{
		Owner: c.User, Take: take.ID, File: files.Picked{Place: take.File.Place, Ref: take.File.Ref}, Frames: int64(len(take.Frames())),
		Title: cluster.Plain(in.Title, MaxRequest), To: sharing.Audience(in.Audience), Workflow: in.Workflow,
		AllowUncleaned: in.Workflow && in.AllowUncleaned,
	}
	if cmd.Title == "" {
		cmd.Title = h.defaultTitle(c, take)
	}
	switch { // shot and file names can quote the prompt, so they are never the default
	case cmd.Title != "":
	case take.Number > 0:
		cmd.Title = fmt.Sprint("Take ", take.Number)
	default:
		cmd.Title = "Untitled"
	}
	if cmd.AllowUncleaned && !h.Store.keepsConsent(cmd) {
		return View{}, cluster.Errorf(cluster.Conflict, "Files that can't be cleaned can only be included once every server is upgraded. Nothing was changed.")
	}
	candidate := &entry{Share: sharing.Share{Owner: c.User, Workflow: in.Workflow, AllowUncleaned: cmd.AllowUncleaned}, file: take.File}
	var source workflowSource
	if in.Workflow {
		if source, err = h.source(c, candidate); err != nil {
			return View{}, err
		}
	}
	if err := h.checkShareable(c, candidate, source.hadSecrets); err != nil {
		return View{}, err
	}
	done, err := web.Commit(c, h.Propose, cmd)
	if err != nil {
		return View{}, err
	}
	var id int64
	if err := done.Decode(&id); err != nil {
		return View{}, err
	}
	e, err := h.Store.find(sharing.Participant(c.User), id)
	view := withRoute(h.Store.view(&e))
	view.KeysRemoved = source.hadSecrets
	return view, err
}

// keepsConsent reports whether the agreed data format would store cmd's AllowUncleaned.
func (s *Store) keepsConsent(cmd *sharing.Put) bool {
	machine, ok := s.tables.(interface {
		Fit(cluster.Command) cluster.Command
	})
	if !ok {
		return true
	}
	fitted, ok := machine.Fit(cmd).(*sharing.Put)
	return ok && fitted.AllowUncleaned
}

// checkShareable refuses a share that recipients could not open, or whose file would give away too much.
func (h *Handler) checkShareable(ctx context.Context, e *entry, hasKeys bool) error {
	if hasKeys { // even with a proxy, because an older gateway serves the original with the workflow
		if err := h.Store.checkCleanable(ctx, e.file.Ref); errors.Is(err, scrub.ErrUnsupported) {
			return cluster.Errorf(cluster.Invalid, "This take's workflow contains an API key, which can't be removed from this type of file. Save the take as MP4, WebM or PNG.")
		} else if err != nil {
			return err
		}
	}
	if ref, _ := e.content(Original); ref != "" {
		if err := h.Store.checkCleanable(ctx, ref); !errors.Is(err, scrub.ErrUnsupported) {
			return err
		}
	}
	switch {
	case !e.Workflow:
		return cluster.Errorf(cluster.Invalid, "This file may contain its workflow, which can't be removed from this type of file. Include the workflow, or save the take as MP4, WebM or PNG.")
	case !e.mayKeepMetadata():
		return cluster.Errorf(cluster.Invalid, "This file may show where it was made, and its metadata can't be removed. Select Include files that can't be cleaned to share it anyway.")
	}
	return nil
}
