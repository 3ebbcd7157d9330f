"""Prints a C program that compiles only if the package's structures, constants and functions are those of esdb.h.

    declarations.py PROTOTYPES      a file from gcc -aux-info"""

import ctypes
import re
import sys

from libesdb import _native

SCALARS = {'c': 'char', 'B': 'unsigned char', '?': '_Bool', 'i': 'int', 'I': 'unsigned', 'l': 'long', 'L': 'unsigned long', 'z': 'char *'}


def c_type(kind):
    if kind is None:
        return 'void'
    if issubclass(kind, ctypes.Structure):
        return f'struct esdb_{kind.__name__}'
    if issubclass(kind, ctypes.Array):
        return f'{c_type(kind._type_)}[{kind._length_}]'
    if issubclass(kind, ctypes._CFuncPtr):
        return 'void (*)(void *, const char *)'
    return SCALARS.get(kind._type_) or f'{c_type(kind._type_)} *'


def require(condition, name):
    print(f'_Static_assert({condition}, "{name}");')


def require_type(declared, kind, name):
    if kind is ctypes.c_void_p:
        require(f'__builtin_classify_type(({declared})0) == __builtin_classify_type((void *)0)', name)
    elif kind is ctypes.POINTER(ctypes.c_void_p):
        require_type(f'__typeof__(*({declared})0)', ctypes.c_void_p, name)
    else:
        require(' || '.join(f'__builtin_types_compatible_p({declared}, {const}{c_type(kind)})' for const in ('', 'const ')), name)


prototypes = {name: [result, *re.split(r', (?![^(]*\))', arguments)]
              for result, name, arguments in re.findall(r'extern (.*?)(\w+) \((.*)\);', open(sys.argv[1]).read())}
print('#include "esdb.h"')
for name, value in vars(_native).items():
    if isinstance(value, int) and name not in ('INT_MAX', 'UINT64_MAX'):
        require(f'ESDB_{name} == {value}{"u" if value >> 63 > 0 else ""}', name)
    elif isinstance(value, type) and issubclass(value, ctypes.Structure):
        require(f'sizeof({c_type(value)}) == {ctypes.sizeof(value)}', name)
        for field, kind in value._fields_:
            require(f'offsetof({c_type(value)}, {field}) == {getattr(value, field).offset}', f'{name}.{field}')
            require_type(f'__typeof__((({c_type(value)} *)0)->{field})', kind, f'{name}.{field}')
    elif isinstance(value, ctypes._CFuncPtr) and name != '_free':
        assert value.__name__ == f'esdb_{name}'
        for declared, kind in zip(prototypes[value.__name__], [value.restype, *value.argtypes], strict=True):
            require_type(declared, kind, name)
