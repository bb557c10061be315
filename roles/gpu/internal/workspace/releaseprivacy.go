package workspace

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/client"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/private"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gpu/survey"
)

// secrets are the names of the first user's files. Each is a single word, so it can still be found
// after a node has turned it into a title.
type secrets struct{ model, upload, dataset string }

func newSecrets() secrets {
	word := func() string { return strings.ToLower(rand.Text()) }
	return secrets{word(), word(), word()}
}

// search fails if any of the names is in something that the second user receives.
func (s secrets) search(place string, received []byte) error {
	received = bytes.ToLower(received)
	for _, secret := range [][2]string{{"upload", s.upload}, {"model", s.model}, {"dataset", s.dataset}} {
		if bytes.Contains(received, []byte(secret[1])) {
			return fmt.Errorf("the name of one user's private %s appears in another user's %s", secret[0], place)
		}
	}
	return nil
}

// plantedDir holds the first user's models and dataset while the release check runs.
func (h *Host) plantedDir() string { return filepath.Join(h.store, "planted") }

// plant gives the first user a model of every kind and a dataset.
func (c *releaseCheck) plant(context.Context) error {
	saved := c.rooms.Saved(firstUser)
	dataset := filepath.Join(workflow.DatasetFolder, saved, c.secrets.dataset)
	files := map[string]string{filepath.Join(dataset, "metadata.json"): "{}"}
	for _, kind := range workflow.ModelKinds() {
		files[filepath.Join("models", kind, saved, private.StoredName(saved, kind, c.secrets.model+".safetensors"))] = emptySafetensors
	}
	for name, content := range files {
		name = filepath.Join(c.host.plantedDir(), name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(content), 0o644)); err != nil {
			return fmt.Errorf("could not create the test user's files: %w", err)
		}
	}
	return nil
}

// checkPrivacy searches the second user's job and lists for the names of the first user's files.
func (c *releaseCheck) checkPrivacy(ctx context.Context) error {
	result, err := c.run(ctx, testJob{name: "second user's job", user: secondUser, inspect: c.searchRoutes, graph: testGraph{
		"1": emptyImage(16, 1, 0),
		"2": {"SaveImage", values{"images": link("1"), "filename_prefix": "self-check"}},
	}})
	if err != nil {
		return err
	}
	received, err := c.secondUsersLists(ctx)
	if err != nil {
		return fmt.Errorf("could not read ComfyUI's lists of nodes and models: %w", err)
	}
	received["events"], received["history"], received["result"] = result.events, result.history, result.file
	for _, place := range slices.Sorted(maps.Keys(received)) {
		if err := c.secrets.search(place, received[place]); err != nil {
			return err
		}
	}
	return nil
}

// searchRoutes searches what a node in the second user's job could request from ComfyUI.
func (c *releaseCheck) searchRoutes(ctx context.Context) error {
	for _, route := range [][2]string{{"history", "/history"}, {"log", "/internal/logs/raw"}} {
		raw, err := c.client.GetJSON(ctx, route[1])
		if _, refused := errors.AsType[*client.StatusError](err); err != nil && !refused {
			return fmt.Errorf("could not read ComfyUI's %s: %w", route[0], err)
		}
		if err := c.secrets.search(route[0], raw); err != nil {
			return err
		}
	}
	return nil
}

// secondUsersLists returns ComfyUI's lists after the cleaning that first a worker and then a gateway
// apply. The keys describe each part.
func (c *releaseCheck) secondUsersLists(ctx context.Context) (map[string][]byte, error) {
	if err := c.host.Ready(ctx); err != nil {
		return nil, err
	}
	stats, err := c.client.SystemStats(ctx)
	if err != nil {
		return nil, err
	}
	capabilities, info, err := survey.Ask(ctx, c.client, survey.NewMirror(), c, stats)
	if err != nil {
		return nil, err
	}
	c.rooms.Sift(capabilities, info)
	sent, err := capabilities.Encode()
	if err != nil {
		return nil, err
	}
	served, err := inventory.ReadDescription(bytes.NewReader(sent))
	if err != nil {
		return nil, err
	}
	delete(served.Saved, string(firstUser)) // A gateway shows these only to their owner.
	lists := map[string][]byte{}
	for _, name := range served.Info.Names() {
		class, _ := served.Info.Class(name)
		lists[name+" node"] = append([]byte(name), class.Raw...)
	}
	lists["model lists"], err = json.Marshal(served.Capabilities)
	return lists, err
}
