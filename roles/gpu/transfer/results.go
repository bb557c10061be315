package transfer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/client"
	"github.com/ahelme/comfyume/roles/gpu/names"
	"github.com/ahelme/comfyume/roles/gpu/outcome"
)

// Place is where a file of ComfyUI's is now, for its user.
type Place struct {
	files.Place
	Ref cluster.Ref // "" for a frame pattern, and for the file of an earlier run
}

// Bring downloads the files of a node's output from an attached ComfyUI, keeps them, and returns
// the output with the user's own names.
func (c *Carrier) Bring(ctx context.Context, d *names.Draft, node string, output json.RawMessage) (json.RawMessage, error) {
	output, found, err := outputFiles(node, output)
	if err != nil {
		return nil, err
	}
	return c.download(ctx, d, node, output, found)
}

// outputFiles lists the files of a node's output, after naming the images that are in ComfyUI's memory.
func outputFiles(node string, output json.RawMessage) (json.RawMessage, []comfy.OutputFile, error) {
	output = comfy.NameHeld(output)
	found, err := comfy.OutputFiles(output)
	if err != nil {
		return nil, nil, fmt.Errorf("could not read the output of node %s: %w", node, err)
	}
	return output, found, nil
}

// download stores some files of an output over HTTP, and returns the output with the user's own names.
func (c *Carrier) download(ctx context.Context, d *names.Draft, node string, output json.RawMessage, found []comfy.OutputFile) (json.RawMessage, error) {
	var fresh []files.NewOutput
	var items []comfy.FileItem
	for _, f := range found {
		area := files.Area(f.Item.Type)
		_, had := c.Placed[f.Item]
		if had || slices.Contains(items, f.Item) || area != files.Output && area != files.Temp {
			continue
		}
		ref, size, err := c.fetch(ctx, d.Names, f.Item)
		var status *client.StatusError
		if errors.As(err, &status) { // the same would come of it again
			err = &outcome.Refusal{Failure: jobs.Failure{Type: "result_name", Message: jobs.Because(jobs.WhyResultName, baseName(f.Item.Filename)), NodeID: node, NodeType: d.ClassOf(node)}}
		}
		if err != nil {
			return nil, fmt.Errorf("could not download an output of node %s: %w", node, err)
		}
		result := files.NewOutput{Item: c.key(node, f), Area: area, Sub: cleanSub(d.Undo.Sub(f.Item.Subfolder)), Name: baseName(f.Item.Filename), Ref: ref, Size: size}
		if err := c.secure(ctx, result); err != nil {
			return nil, fmt.Errorf("could not store an output of node %s: %w", node, err)
		}
		items = append(items, f.Item)
		fresh = append(fresh, result)
	}
	if len(fresh) > 0 {
		if c.Placed == nil {
			c.Placed = map[comfy.FileItem]Place{}
		}
		places, err := c.Enter(ctx, fresh)
		if err == nil && len(places) != len(fresh) {
			err = fmt.Errorf("received %d file names for %d files", len(places), len(fresh))
		}
		if err != nil {
			return nil, fmt.Errorf("could not record the outputs of node %s: %w", node, err)
		}
		c.entered = append(c.entered, fresh...)
		for i, item := range items {
			c.Placed[item] = Place{places[i], fresh[i].Ref}
		}
	}
	return c.rename(d, output)
}

// secure has a result kept by a machine that counts, with patience for one that
// is away.
func (c *Carrier) secure(ctx context.Context, result files.NewOutput) error {
	c.hold(ctx, result)
	return outcome.Insist(ctx, outcome.NewPause(c.Backoff), func(ctx context.Context) error { return c.Depot.Keep(ctx, c.Lease, result.Ref) })
}

func noSpace(d *names.Draft, node string) error {
	return &outcome.Refusal{Failure: jobs.Failure{Type: "no_space", Message: jobs.Because(jobs.WhyNoSpace), NodeID: node, NodeType: d.ClassOf(node)}}
}

// key names an output item so that another attempt gives it the same name.
func (c *Carrier) key(node string, f comfy.OutputFile) string {
	k := fmt.Sprintf("%s/%s/%d", node, f.Key, f.Index)
	if c.keys == nil {
		c.keys = map[string]int{}
	}
	c.keys[k]++
	if n := c.keys[k]; n > 1 { // a node in a loop shows several under one name
		k = fmt.Sprintf("%s#%d", k, n)
	}
	return k
}

func baseName(name string) string { return path.Base(strings.ReplaceAll(name, `\`, "/")) }

func cleanSub(sub string) string {
	clean, err := files.CleanSubfolder(sub)
	if err != nil {
		return "" // a node that names a folder outside its area
	}
	return clean
}

// rename puts the user's names into an output. Files that the job only read get
// the name that the user gave them.
func (c *Carrier) rename(d *names.Draft, output json.RawMessage) (json.RawMessage, error) {
	own, err := comfy.RewriteOutputFiles(output, func(_ string, _ int, item comfy.FileItem) (comfy.FileItem, error) {
		if p, ok := c.Placed[item]; ok {
			return comfy.FileItem{Filename: p.Name, Subfolder: p.Subfolder, Type: string(p.Area)}, nil
		}
		item, _ = d.Undo.Item(item)
		return item, nil
	})
	if err != nil {
		return nil, err
	}
	return d.Undo.Raw(own), nil
}
