"""dbt's own tests for adapters, with dbt-postgres: the basic ones, contracts and persist_docs."""

from urllib.parse import urlsplit

import pytest
from dbt.tests.adapter.basic.test_adapter_methods import *
from dbt.tests.adapter.basic.test_base import *
from dbt.tests.adapter.basic.test_docs_generate import *
from dbt.tests.adapter.basic.test_empty import *
from dbt.tests.adapter.basic.test_ephemeral import *
from dbt.tests.adapter.basic.test_generic_tests import *
from dbt.tests.adapter.basic.test_incremental import *
from dbt.tests.adapter.basic.test_singular_tests import *
from dbt.tests.adapter.basic.test_singular_tests_ephemeral import *
from dbt.tests.adapter.basic.test_snapshot_check_cols import *
from dbt.tests.adapter.basic.test_snapshot_timestamp import *
from dbt.tests.adapter.basic.test_table_materialization import *
from dbt.tests.adapter.basic.test_validate_connection import *
from dbt.tests.adapter.constraints.test_constraints import *
from dbt.tests.adapter.persist_docs.test_persist_docs import *


@pytest.fixture(scope="class")
def dbt_profile_target(url):
    parts = urlsplit(url)
    return {
        "type": "postgres",
        "threads": 4,
        "host": parts.hostname,
        "port": parts.port,
        "user": parts.username,
        "pass": "",
        "dbname": parts.path[1:],
    }


@pytest.fixture(scope="class")
def logs_dir(tmp_path_factory):
    """Keeps dbt's logs out of the repository."""
    directory = str(tmp_path_factory.mktemp("logs"))
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("DBT_LOG_PATH", directory)
        yield directory
