"""Generates the messages and stubs from Baton's protos when the package is built."""

import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface


class GenerateFromProtos(BuildHookInterface):  # type: ignore[type-arg]
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        root = Path(self.root)
        # A source distribution already contains the generated code.
        if (root / "PKG-INFO").exists():
            return
        protos, source = root.parent.parent / "proto", root / "src"
        packages = ["baton/v1", "baton/admin", "baton/admin/v1"]
        for package in packages:
            shutil.rmtree(source / package, ignore_errors=True)
            (source / package).mkdir()
            (source / package / "__init__.py").touch()
        files = [file for package in packages for file in (protos / package).glob("*.proto")]
        outputs = [f"--{plugin}_out={source}" for plugin in ("python", "grpc_python", "mypy", "mypy_grpc")]
        subprocess.run([sys.executable, "-m", "grpc_tools.protoc", f"-I{protos}", *outputs, *files], check=True)
