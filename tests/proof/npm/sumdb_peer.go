// sumdb_peer VERIFIER_KEY FILE...: prints the proofs that golang.org/x/mod/sumdb accepts. The checkpoint of size N is in the file cN.
package main

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func open(text []byte) (int64, tlog.Hash) {
	lines := strings.Split(must(note.Open(text, note.VerifierList(must(note.NewVerifier(os.Args[1]))))).Text, "\n")
	return must(strconv.ParseInt(lines[1], 10, 64)), must(tlog.ParseHash(lines[2]))
}

func hashes(words []string) (out []tlog.Hash) {
	for _, word := range words {
		out = append(out, must(tlog.ParseHash(word)))
	}
	return out
}

func accepts(text string) bool {
	defer func() { recover() }()
	path, checkpoint, _ := strings.Cut(text, "\n\n")
	words := strings.Fields(path)
	size, root := open([]byte(checkpoint))
	if words[0] == "old" {
		oldSize, oldRoot := open(must(os.ReadFile("c" + words[1])))
		return tlog.CheckTree(hashes(words[2:]), size, root, oldSize, oldRoot) == nil
	}
	extra := must(base64.StdEncoding.DecodeString(words[2]))
	digest := sha256.Sum256(extra[16:])
	leaf := tlog.RecordHash(append(digest[:], extra[:16]...))
	return tlog.CheckRecord(hashes(words[5:]), size, root, must(strconv.ParseInt(words[4], 10, 64)), leaf) == nil
}

func main() {
	for _, file := range os.Args[2:] {
		if accepts(string(must(os.ReadFile(file)))) {
			fmt.Println(file)
		}
	}
}
