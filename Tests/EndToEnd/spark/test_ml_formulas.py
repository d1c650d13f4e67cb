"""RFormula, and the models that Spark 2.4 has saved. test_ml.py has all recorded cases."""
import pytest
from pyspark.ml import PipelineModel
from pyspark.ml.feature import RFormula
from pyspark.ml.tuning import CrossValidatorModel, TrainValidationSplitModel
from spark import ml_cases
from spark.ml_data import forget_session, frame, sparse, temporary
from spark.ml_models import rows_of
from spark.ml_stages import STAGES

CASES = ml_cases.select(ml_cases.all_cases(), (
    "RFormula-(all|interactions|powers)", "Interaction-categories", "spark4-stream/RFormula-missing-label",
    "spark2/(Pipeline|RFormula-interactions|DecisionTreeRegressor-default)"))

pytestmark = pytest.mark.filterwarnings("ignore")


@pytest.fixture(scope="module", autouse=True)
def session(spark):
    yield
    forget_session()


@pytest.mark.parametrize("name", list(CASES))
def test_result_equals_that_of_spark(name):
    assert ml_cases.differences(name, CASES[name]) == []


@pytest.mark.parametrize("name", ["Pipeline-text", "Pipeline-forest", "RFormula-interactions"])
def test_a_model_of_spark_2_keeps_its_results_when_it_is_copied_and_saved(name):
    model = ml_cases.load(ml_cases.unpacked("spark2"), name)
    model.copy().save(temporary(name))

    data = STAGES[name].input()
    assert rows_of(type(model).load(temporary(name)).transform(data), data) == rows_of(model.transform(data), data)


@pytest.mark.parametrize("kind", [CrossValidatorModel, TrainValidationSplitModel])
def test_a_tuned_model_of_spark_2_is_loaded(kind):
    model = kind.load(str(ml_cases.unpacked("spark2") / kind.__name__))
    assert [list(params.values()) for params in model.getEstimatorParamMaps()] == [[0.5], [2.0]]

    rows = frame("features vector", [(sparse(values),) for values in ([1, 0, 0], [0, 1, 0], [0, 0, 1])])
    assert [row.prediction for row in model.transform(rows).collect()] == [0, 1, 2]


def test_the_unfitted_encoder_of_spark_2_is_refused():
    with pytest.raises(Exception, match="Spark 2's OneHotEncoder.*OneHotEncoderEstimator"):
        PipelineModel.load(str(ml_cases.unpacked("spark2") / "unfitted-encoder"))


@pytest.mark.parametrize("formula, message", [
    ("x", "requires ~ at its end"), ("x ~ log(id)", r"at '\(id\)'"), ("x ~ (id", r"requires \)"), ("x ~ id^0", "degree"),
    ("x ~ " + "(" * 99, "too large"), ("x ~ (id + x)^30", "too large"), ("x ~ absent", "absent.*does not exist")])
def test_a_bad_formula_is_explained(formula, message):
    with pytest.raises(Exception, match=message):
        RFormula(formula=formula).fit(frame("x double", [(1.0,)]))
