package verdamock

import (
	"slices"
	"time"
)

// document is a startup script or an SSH key, which have the same routes.
type document struct {
	id, name, text string
	created        time.Time
	foreign        bool
}

func findDocument(all []document, id string) int {
	return slices.IndexFunc(all, func(d document) bool { return d.id == id })
}

// documentRoutes serves one collection. field is the JSON name of a document's text.
func (m *Mock) documentRoutes(path, field string, all *[]document) map[string]func(*call) reply {
	view := func(d document) object {
		return object{"id": d.id, "name": d.name, field: d.text, "created_at": timestamp(d.created)}
	}
	remove := func(ids ...string) reply {
		for _, id := range ids {
			i := findDocument(*all, id)
			if i < 0 {
				return notFound(field)
			}
			if d := (*all)[i]; d.foreign {
				m.violate("deleted the foreign %s %s", field, d.name)
			}
			*all = slices.Delete(*all, i, i+1)
		}
		return reply{200, nil}
	}
	return map[string]func(*call) reply{
		"GET " + path: func(c *call) reply {
			var out []object
			for _, d := range *all {
				out = append(out, view(d))
			}
			return m.page(c, out)
		},
		"GET " + path + "/{id}": func(c *call) reply {
			i := findDocument(*all, c.id)
			if i < 0 {
				return notFound(field)
			}
			return reply{200, []object{view((*all)[i])}} // both SDKs expect a list of one
		},
		"POST " + path: func(c *call) reply {
			var in map[string]string
			if !c.decode(&in) || in["name"] == "" || in[field] == "" {
				return invalid("name and " + field + " are required")
			}
			id := m.newID()
			*all = append(*all, document{id: id, name: in["name"], text: in[field], created: m.now})
			return reply{201, plain(id)}
		},
		"DELETE " + path + "/{id}": func(c *call) reply { return remove(c.id) },
		"DELETE " + path: func(c *call) reply {
			var in map[string][]string
			if !c.decode(&in) {
				return invalid(field + "s must be a list")
			}
			return remove(in[field+"s"]...)
		},
	}
}
