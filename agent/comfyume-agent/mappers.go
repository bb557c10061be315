package main

import (
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/alecthomas/kong"
)

// valueMappers replace kong's parsers for durations and whole numbers. A flag selects one of the
// named mappers with the tag type:"NAME".
func valueMappers() []kong.Option {
	return []kong.Option{
		kong.TypeMapper(reflect.TypeFor[time.Duration](), mapper(func(text string) (time.Duration, error) { return typed.Duration(text, 0) })),
		kong.KindMapper(reflect.Int, mapper(typed.Count)),
		kong.KindMapper(reflect.Int64, mapper(typed.Count)),
		kong.NamedMapper("minutes", mapper(typed.Minutes)),
		kong.NamedMapper("speed", mapper(typed.Speed)),
		kong.NamedMapper("gigabytes", mapper(func(text string) (int64, error) {
			bytes, err := typed.Size(text, typed.GB)
			return (bytes + typed.GB - 1) / typed.GB, err
		})),
	}
}

func mapper[T ~int64](read func(string) (T, error)) kong.MapperFunc {
	return func(ctx *kong.DecodeContext, target reflect.Value) error {
		token, err := ctx.Scan.PopValue("value")
		if err != nil {
			return errors.New("the value is missing or negative")
		}
		n, err := read(fmt.Sprint(token.Value))
		if err != nil {
			return err
		}
		if target.Kind() == reflect.Pointer {
			target.Set(reflect.New(target.Type().Elem()))
			target = target.Elem()
		}
		target.SetInt(int64(n))
		return nil
	}
}
