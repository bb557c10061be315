package inventory

import (
	"encoding/json"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// Capabilities is what one ComfyUI says it can do, as a gateway serves it to
// pages when no GPU is up. Raw members keep the server's bytes. It is stored as
// one blob: gzipped JSON.
type Capabilities struct {
	SystemStats      json.RawMessage            `json:"system_stats"`
	ObjectInfo       json.RawMessage            `json:"object_info"`
	Extensions       []string                   `json:"extensions"`
	Embeddings       []string                   `json:"embeddings"`
	Models           map[string][]string        `json:"models"`            // by folder
	ExperimentModels map[string]json.RawMessage `json:"experiment_models"` // by folder: /experiment/models/{folder}
	I18n             json.RawMessage            `json:"i18n"`
	Features         json.RawMessage            `json:"features"`
	GlobalSubgraphs  json.RawMessage            `json:"global_subgraphs"`
	NodeReplacements json.RawMessage            `json:"node_replacements"`
	Subgraphs        map[string]json.RawMessage `json:"subgraphs,omitempty"` // by id: /global_subgraphs/{id}, with its data
	Metadata         map[string]json.RawMessage `json:"metadata,omitempty"`  // by "folder/name": /view_metadata
	Previews         map[string]WebFile         `json:"previews,omitempty"`  // by "folder/name": pictures of models
	Web              map[string]WebFile         `json:"web,omitempty"`       // by path: what custom nodes bring for the page
	Saved            Saved                      `json:"saved,omitempty"`     // by user: what only they may see in its lists
	// Workspaces reports that this ComfyUI runs every job in a private workspace.
	Workspaces bool `json:"workspaces,omitempty"`
	// FileLists identifies the lists that choose from the user's files. Sift derives it from the markers.
	FileLists FileLists `json:"file_lists,omitempty"`
	// Withheld are the classes that Sift left out because it could not remove a private name from them.
	Withheld []string `json:"-"`
}

// Saved is what people have saved at a server for later jobs of theirs, datasets
// and models: by user, then by the list that offers it ("LoraLoader.lora_name",
// "models/loras").
type Saved map[string]map[string][]string

// Add notes one name.
func (s Saved) Add(user, list, name string) {
	if s[user] == nil {
		s[user] = map[string][]string{}
	}
	s[user][list] = append(s[user][list], name)
}

// Bounds of the names of one list of one person: how many, and how long.
const (
	maxSaved     = 1000
	maxSavedName = 1500
)

// Join adds what another server has. What no file can be called is left out: it is
// a server's word.
func (s Saved) Join(o Saved) {
	for user, lists := range o {
		for list, names := range lists {
			for _, name := range names {
				had := s[user][list]
				if len(had) < maxSaved && len(name) <= maxSavedName && utf8.ValidString(name) && !strings.ContainsFunc(name, unicode.IsControl) && !slices.Contains(had, name) {
					s.Add(user, list, name)
				}
			}
		}
	}
}

// SavedBy is how a job says that it needs what its user has saved at some server.
func SavedBy(user, name string) string { return user + "/" + name }

// WebFile is a file of a server's web folders.
type WebFile struct {
	Type string `json:"type"` // Content-Type as the server gave it
	Body []byte `json:"body"`
}

// OldNames are the class names that a server's list of node replacements replaces.
func OldNames(replacements json.RawMessage) map[string]bool {
	out := map[string]bool{}
	if old, err := rawjson.ParseObject(replacements); err == nil {
		for _, f := range old {
			out[f.Key] = true
		}
	}
	return out
}

// KindKey is where Metadata says which kind of model a file is, as krita asks for it.
func KindKey(folder, name string) string { return "etn/" + folder + "/" + name }
