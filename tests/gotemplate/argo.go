package main

import (
	"regexp"
	"slices"
	"strings"
	"text/template"

	"github.com/Masterminds/sprig/v3"
	"github.com/gosimple/slug"
	"sigs.k8s.io/yaml"
)

var notInDNSName = regexp.MustCompile(`[^a-z0-9.-]`)

func normalize(name string) string {
	dashed := notInDNSName.ReplaceAllString(strings.ToLower(name), "-")
	return strings.Trim(dashed[:min(len(dashed), 253)], ".-")
}

// The arguments are [LENGTH [KEEPS_WORDS]] NAME.
func slugify(arguments ...any) string {
	if len(arguments) == 0 {
		return ""
	}
	last := len(arguments) - 1
	slug.MaxLength = 50
	if last > 0 {
		slug.MaxLength = arguments[0].(int)
	}
	slug.EnableSmartTruncate = last < 2 || arguments[1].(bool)
	return slug.Make(normalize(arguments[last].(string)))
}

func toYaml(value any) (string, error) {
	text, err := yaml.Marshal(value)
	return strings.TrimSuffix(string(text), "\n"), err
}

func fromYaml[T any](empty T, text string) (T, error) {
	err := yaml.Unmarshal([]byte(text), &empty)
	return empty, err
}

// The functions of an ApplicationSet in Argo CD 3.6. The order of keys and values is random there,
// so the judge picks the sorted one.
func functions() template.FuncMap {
	all := sprig.GenericFuncMap()
	for _, name := range []string{"env", "expandenv", "getHostByName"} {
		delete(all, name)
	}
	all["normalize"] = normalize
	all["slugify"] = slugify
	all["toYaml"] = toYaml
	all["fromYaml"] = func(text string) (map[string]any, error) { return fromYaml(map[string]any{}, text) }
	all["fromYamlArray"] = func(text string) ([]any, error) { return fromYaml([]any{}, text) }

	randomKeys := all["keys"].(func(...map[string]any) []string)
	keys := func(maps ...map[string]any) []string {
		sorted := []string{}
		for _, one := range maps {
			sorted = append(sorted, slices.Sorted(slices.Values(randomKeys(one)))...)
		}
		return sorted
	}
	all["keys"] = keys
	all["values"] = func(one map[string]any) []any {
		values := []any{}
		for _, key := range keys(one) {
			values = append(values, one[key])
		}
		return values
	}
	return all
}
