package officialtemplates

import (
	"cmp"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// Entry describes one official template.
type Entry struct {
	Name        string   `json:"name"`
	Title       string   `json:"title"`
	Description string   `json:"description"`
	Kind        string   `json:"kind"` // its group's type, such as video, image or audio
	Tags        []string `json:"tags"`
	Families    []string `json:"families"` // of its models, such as LTX-2
	Paid        bool     `json:"paid"`
	Size        int64    `json:"size"` // of all its models; 0 if unknown
	MinVersion  string   `json:"min_version"`

	// Suggested is set if the workshop has all the models that it requires.
	Suggested bool `json:"suggested"`
	// NotInEU is set if a required model is known by its name not to be licensed in the EU.
	NotInEU bool `json:"not_in_eu"`

	usage      float64
	loadsFiles bool
}

const maxName = 150

// parseIndex reads index.json, with video first and then local templates and the most used. It ignores
// unknown fields and those of an unexpected type, and counts the groups and entries that it can't use.
func parseIndex(raw []byte) (entries []Entry, skipped int, err error) {
	var groups []json.RawMessage
	if json.Unmarshal(raw, &groups) != nil {
		return nil, 0, errors.New("the index is not a list of groups")
	}
	seen := map[string]bool{}
	for _, rawGroup := range groups {
		var group struct {
			Type      string
			Templates []json.RawMessage
		}
		_ = json.Unmarshal(rawGroup, &group) // fields of the expected type are still read
		if group.Templates == nil {
			skipped++
		}
		for _, rawEntry := range group.Templates {
			switch e := parseEntry(rawEntry, group.Type); {
			case !templates.CanOpen(e.Name) || len(e.Name) > maxName:
				skipped++
			case !seen[e.Name]: // a template can be in several groups
				seen[e.Name] = true
				entries = append(entries, e)
			}
		}
	}
	slices.SortStableFunc(entries, func(a, b Entry) int {
		return cmp.Or(cmp.Compare(a.rank(), b.rank()), cmp.Compare(b.usage, a.usage))
	})
	return entries, skipped, nil
}

func parseEntry(raw json.RawMessage, kind string) Entry {
	var e struct {
		Name, Title, Description string
		Tags, Models             []string
		OpenSource               any
		Size, Usage              float64
		MinComfyUIVersion        string
		IO                       struct{ Inputs []any }
	}
	_ = json.Unmarshal(raw, &e) // fields of the expected type are still read
	version, err := operations.ParseVersion(e.MinComfyUIVersion)
	if err != nil {
		version = ""
	}
	if e.Size < 0 || e.Size > 1e15 {
		e.Size = 0
	}
	return Entry{
		Name: e.Name, Title: cmp.Or(cluster.Plain(e.Title, 80), cluster.Plain(e.Name, 80)), Description: cluster.Plain(e.Description, 600),
		Kind: cluster.Plain(kind, 20), Tags: labels(e.Tags), Families: labels(e.Models), Size: int64(e.Size), MinVersion: version, usage: e.Usage,
		Paid: e.OpenSource == false || slices.Contains(e.Tags, "API") || strings.HasPrefix(e.Name, "api_"),

		loadsFiles: len(e.IO.Inputs) > 0,
	}
}

func labels(all []string) []string {
	out := []string{}
	for _, label := range all {
		if label = cluster.Plain(label, 60); label != "" {
			out = append(out, label)
		}
	}
	return out
}

func (e Entry) rank() (rank int) {
	if e.Kind != "video" {
		rank += 2
	}
	if e.Paid {
		rank++
	}
	return rank
}
