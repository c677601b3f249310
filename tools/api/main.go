// Api checks that all that a release has offered is still there: the path and the exported names of
// each package for users, in every module, the names of metrics, and the commands,
// flags, variables, exit codes and JSON fields of the tool. The folder api of the repository has
// one line for each of these promises.
//
//	api [-record] [-root FOLDER]
//
// Each incompatible change makes one of the lines untrue, and no addition does. So the check only
// looks for lines that the code does not give any more, and exits with 1 if there is one. With
// -record, it then adds the new lines to the files. It never removes one: a commit may do
// that, if it gives the reason. If users were shown the name, the changelog needs an upgrade step.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

func main() {
	record := flag.Bool("record", false, "add what is new to the files, for a release")
	root := flag.String("root", "..", "the `folder` of the repository")
	flag.Parse()
	if err := run(context.Background(), *root, *record, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "api:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, root string, record bool, out io.Writer) error {
	root, err := filepath.Abs(root)
	if err != nil {
		return fmt.Errorf("find the repository: %w", err)
	}
	folder := filepath.Join(root, "api")
	promised, err := readPromises(folder)
	if err != nil {
		return err
	}
	if promised.count() == 0 && !record {
		return fmt.Errorf("%s has nothing to compare with", folder)
	}
	offered, err := describe(ctx, root, promised)
	if err != nil {
		return err
	}
	if broken := promised.without(offered); broken.count() > 0 {
		broken.print(out, "removed or changed")
		return fmt.Errorf("%d of the released lines are not true any more: bring back what they name, "+
			"or delete them in a commit that gives the reason, with an upgrade step in the changelog", broken.count())
	}
	added := offered.without(promised)
	if !record {
		fmt.Fprintf(out, "api: all %d released lines are true; %d are new\n", promised.count(), added.count())
		return nil
	}
	added.print(out, "recorded")
	return added.addTo(folder, promised)
}

// describe returns the lines of the code as it is.
func describe(ctx context.Context, root string, promised promises) (promises, error) {
	modules, err := loadModules(ctx, root)
	if err != nil {
		return nil, err
	}
	offered, err := describeLibrary(ctx, modules, promised)
	if err != nil {
		return nil, err
	}
	for _, m := range modules {
		if m.has(toolFolder) {
			offered[toolFolder], err = describeTool(ctx, m)
			if err != nil {
				return nil, err
			}
		}
	}
	return offered, nil
}
