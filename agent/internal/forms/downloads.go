package forms

import (
	"context"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/cluster/status"
)

func (s *session) downloads(ctx context.Context) (form, error) {
	all, err := s.Library.Do(ctx, status.ModelAction{Verb: "show"})
	terms := all.Terms
	values := fields{"country": terms.Country, "commercial": strconv.FormatBool(terms.Commercial), "limit": unlessZero(terms.Rate, typed.MB)}
	return form{Values{values, true}, func(in *input) (string, error) {
		terms.Country, terms.Commercial, terms.Rate = strings.TrimSpace(in.text["country"]), required(in, "commercial", checkbox), optional(in, "limit", typed.Speed)
		if in.err != nil {
			return "", in.err
		}
		_, err := s.Library.Do(ctx, status.ModelAction{Verb: "terms", Terms: terms})
		return "Saved.", err
	}}, err
}
